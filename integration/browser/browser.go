// Package browser opens pages in a real Chromium, for tests.
package browser

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"
)

const patience = 30 * time.Second

// Browser is a headless Chromium, driven through its pipe: the Chrome DevTools Protocol, a NUL after each message.
type Browser struct {
	write *os.File

	mu      sync.Mutex // of what follows
	last    int
	waiting map[int]chan message
	trouble map[string][]string // by session: what the page threw, and what its policy forbade
}

type command struct {
	ID      int    `json:"id"`
	Session string `json:"sessionId,omitempty"`
	Method  string `json:"method"`
	Params  any    `json:"params,omitempty"`
}

// message is the answer to the command of its ID, or an event.
type message struct {
	ID             int
	SessionID      string
	Method         string
	Params, Result json.RawMessage
	Error          *struct{ Message string }
}

// Start starts one that asks nobody but the pages' own servers, and ends with the test.
func Start(t testing.TB) *Browser {
	t.Helper()
	program, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("chromium is missing: the dashboard is not opened in a browser")
	}
	theirs, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	read, answers, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	running := exec.Command(program, "--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--disable-sync", "--hide-scrollbars", "--user-data-dir="+t.TempDir(), "--remote-debugging-pipe", "about:blank")
	if os.Geteuid() == 0 { // Chromium has no sandbox for root
		running.Args = append(running.Args, "--no-sandbox")
	}
	running.ExtraFiles = []*os.File{theirs, answers}
	if err := running.Start(); err != nil {
		t.Fatal(err)
	}
	theirs.Close()
	answers.Close()
	b := &Browser{write: write, waiting: map[int]chan message{}, trouble: map[string][]string{}}
	go b.listen(read)
	t.Cleanup(func() {
		if _, err := b.call("", "Browser.close", nil); err != nil {
			running.Process.Kill()
		}
		running.Wait()
		write.Close()
		read.Close()
	})
	return b
}

func (b *Browser) listen(from *os.File) {
	for in := bufio.NewReaderSize(from, 1<<20); ; {
		text, err := in.ReadBytes(0)
		var m message
		if err == nil {
			err = json.Unmarshal(text[:len(text)-1], &m)
		}
		b.mu.Lock()
		if err != nil {
			for _, waits := range b.waiting {
				close(waits)
			}
			b.waiting = nil
			b.mu.Unlock()
			return
		}
		if waits := b.waiting[m.ID]; m.ID != 0 && waits != nil {
			waits <- m
			delete(b.waiting, m.ID)
		}
		if m.Method == "Runtime.exceptionThrown" || m.Method == "Audits.issueAdded" {
			b.trouble[m.SessionID] = append(b.trouble[m.SessionID], string(m.Params))
		}
		b.mu.Unlock()
	}
}

var errEnded = errors.New("the browser has ended")

// call sends a command and waits for its result.
func (b *Browser) call(session, method string, params any) (json.RawMessage, error) {
	answer := make(chan message, 1)
	b.mu.Lock()
	if b.waiting == nil {
		b.mu.Unlock()
		return nil, errEnded
	}
	b.last++
	c := command{ID: b.last, Session: session, Method: method, Params: params}
	b.waiting[c.ID] = answer
	b.mu.Unlock()
	text, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	if _, err := b.write.Write(append(text, 0)); err != nil {
		return nil, err
	}
	select {
	case got, ok := <-answer:
		if !ok {
			return nil, errEnded
		}
		if got.Error != nil {
			return nil, fmt.Errorf("%s: %s", method, got.Error.Message)
		}
		return got.Result, nil
	case <-time.After(patience):
		return nil, fmt.Errorf("%s: no answer", method)
	}
}

// Page is one tab.
type Page struct {
	*Browser
	t       testing.TB
	session string
}

type fields map[string]any

// Page opens a tab.
func (b *Browser) Page(t testing.TB) *Page {
	t.Helper()
	var target struct{ TargetID, SessionID string }
	p := &Page{Browser: b, t: t}
	p.into(&target, "Target.createTarget", fields{"url": "about:blank"})
	p.into(&target, "Target.attachToTarget", fields{"targetId": target.TargetID, "flatten": true})
	p.session = target.SessionID
	for _, domain := range []string{"Page", "Runtime", "Audits"} {
		p.do(domain+".enable", nil)
	}
	p.Size(1440, 1000)
	return p
}

// into calls and reads the result.
func (p *Page) into(result any, method string, params any) {
	p.t.Helper()
	got, err := p.call(p.session, method, params)
	if err == nil && result != nil {
		err = json.Unmarshal(got, result)
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *Page) do(method string, params any) {
	p.t.Helper()
	p.into(nil, method, params)
}

// Size sets that of the window, in CSS pixels.
func (p *Page) Size(width, height int) {
	p.t.Helper()
	p.do("Emulation.setDeviceMetricsOverride", fields{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false})
}

// Open goes to an address.
func (p *Page) Open(address string) {
	p.t.Helper()
	p.do("Page.navigate", fields{"url": address})
}

// Eval runs JavaScript on the page and reads its value, or that of its promise.
func (p *Page) Eval(result any, script string) {
	p.t.Helper()
	var got struct {
		Result           struct{ Value json.RawMessage }
		ExceptionDetails json.RawMessage
	}
	p.into(&got, "Runtime.evaluate", fields{"expression": script, "awaitPromise": true, "returnByValue": true})
	if got.ExceptionDetails != nil {
		p.t.Fatalf("%s: %s", script, got.ExceptionDetails)
	}
	if result != nil {
		if err := json.Unmarshal(got.Result.Value, result); err != nil {
			p.t.Fatalf("%s: %v", script, err)
		}
	}
}

// Until waits until a script's value is true.
func (p *Page) Until(what, script string) {
	p.t.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		var got struct{ Result struct{ Value bool } }
		answer, err := p.call(p.session, "Runtime.evaluate", fields{"expression": "!!(" + script + ")"}) // fails while one page replaces another
		if err == nil && json.Unmarshal(answer, &got) == nil && got.Result.Value {
			return
		}
	}
	text := ""
	p.Eval(&text, "document.body.innerText")
	p.t.Fatalf("never: %s; the page says:\n%s", what, text)
}

// Picture is what the window shows, as PNG.
func (p *Page) Picture() []byte {
	p.t.Helper()
	var got struct{ Data string }
	p.into(&got, "Page.captureScreenshot", fields{"format": "png"})
	data, err := base64.StdEncoding.DecodeString(got.Data)
	if err != nil {
		p.t.Fatal(err)
	}
	return data
}

// Quiet fails the test if the page threw something, or asked for what its policy forbids.
func (p *Page) Quiet() {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, text := range p.trouble[p.session] {
		p.t.Errorf("the page: %s", text)
	}
}
