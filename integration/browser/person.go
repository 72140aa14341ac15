package browser

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/periplus-mesh/periplus/integration/realdeps"
)

// Installed tells whether there is a browser.
func Installed() bool {
	_, err := exec.LookPath("chromium")
	return err == nil
}

// In is the same page for another test.
func (p *Page) In(t testing.TB) *Page { return &Page{p.Browser, t, p.session} }

// Says waits until each text can be read on the page.
func (p *Page) Says(texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		p.Until("the page says "+text, "document.body.innerText.includes("+strconv.Quote(text)+")")
	}
}

// Press presses keys: characters, Tab and Enter.
func (p *Page) Press(keys ...string) {
	p.t.Helper()
	for _, key := range keys {
		text := cmp.Or(map[string]string{"Tab": "\t", "Enter": "\r"}[key], key)
		for _, kind := range []string{"keyDown", "keyUp"} {
			p.do("Input.dispatchKeyEvent", fields{"type": kind, "key": key, "text": text, "windowsVirtualKeyCode": map[string]int{"Tab": 9, "Enter": 13}[key]})
		}
	}
}

// Memory is what the page holds after a garbage collection, in bytes: its scripts' objects and its document.
func (p *Page) Memory() float64 {
	p.t.Helper()
	var got struct{ TotalSize, EmbedderHeapUsedSize, BackingStorageSize float64 }
	p.do("HeapProfiler.collectGarbage", nil)
	p.into(&got, "Runtime.getHeapUsage", nil)
	return got.TotalSize + got.EmbedderHeapUsedSize + got.BackingStorageSize
}

// audit names what axe-core finds, and a page that is wider than its window.
const audit = `new Promise(drawn => requestAnimationFrame(() => requestAnimationFrame(drawn))).then(() => axe.run({preload: false, resultTypes: ["violations"]})).then(r => [
	...r.violations.map(v => v.id + ": " + v.nodes[0].html + ": " + v.nodes[0].failureSummary),
	...document.documentElement.scrollWidth > innerWidth ? ["it scrolls sideways"] : []])`

// Legible audits the page on three screens, light and dark. If PERIPLUS_SCREENSHOTS names a folder, it gets their pictures.
func (p *Page) Legible(name string) {
	p.t.Helper()
	root, _ := realdeps.Root()
	axe, err := os.ReadFile(filepath.Join(root, ".cache/node_modules/axe-core/axe.min.js"))
	if err != nil {
		p.t.Skip("axe-core is missing: 'make browser-deps' gets it")
	}
	p.Eval(nil, string(axe)+";0")
	for _, screen := range []struct {
		width  int
		scheme string
	}{{390, "light"}, {1024, "dark"}, {1440, "light"}} {
		p.Size(screen.width, 1000)
		p.do("Emulation.setEmulatedMedia", fields{"features": []fields{{"name": "prefers-color-scheme", "value": screen.scheme}, {"name": "prefers-reduced-motion", "value": "reduce"}}})
		var found []string
		if p.Eval(&found, audit); len(found) > 0 {
			p.t.Errorf("%s, %d px, %s:\n%s", name, screen.width, screen.scheme, strings.Join(found, "\n"))
		}
		if folder := os.Getenv("PERIPLUS_SCREENSHOTS"); folder != "" {
			if err := os.WriteFile(filepath.Join(folder, fmt.Sprintf("%s-%d.png", name, screen.width)), p.Picture(), 0o644); err != nil {
				p.t.Error(err)
			}
		}
	}
}
