package examples

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/periplus-mesh/periplus/integration/harness"
	"github.com/periplus-mesh/periplus/integration/realdeps"
)

// prefix is the addresses of the mesh here, in place of those that 'up' chooses for a user.
const prefix = "127.49"

// Most examples run in the order of their names. First come those that make what others need, last those that take away.
var (
	first = []string{"up", "status", "global run", "global join", "global leave", "policy apply", "policy rollout status", "policy revert", "workload register"}
	last  = []string{"policy delete", "workload deregister", "cluster remove", "global recover", "config delete-context", "down"}
)

func turn(command string) int {
	if i := slices.Index(first, command); i >= 0 {
		return i - len(first)
	}
	return slices.Index(last, command) + 1
}

// endless are the commands that run until they are told to end. Each works once a page answers, or once it has printed
// something.
var endless = map[string]string{
	"up":                "Ready: ",
	"agent":             "msg=ready", // the page of the agent that it replaces answers, too
	"proxy":             "http://127.20.1.41:15014/ready",
	"gateway":           "http://127.20.1.16:15014/ready",
	"eastwest":          "http://127.20.1.13:15014/ready",
	"global run":        "http://127.20.4.1:8080/ready",
	"demo shop":         "http://127.0.0.1:8091/",
	"demo traffic":      "http://127.0.0.1:8092/stats",
	"authority":         "authority serves",
	"envoy announce":    "waiting until Envoy is ready",
	"status":            "-- ",
	"svid fetch":        `(?s)trusts .*trusts `,
	"workload register": "registered",
}

// Every example works when it is pasted after 'periplus up'.
func TestExamples(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a mesh")
	}
	u := newUser(t)
	examples := map[string]string{}
	u.examples(examples)
	if len(examples) < 45 {
		t.Errorf("%d examples: the test looks at nothing", len(examples))
	}
	commands := slices.SortedFunc(maps.Keys(examples), func(a, b string) int {
		return cmp.Or(cmp.Compare(turn(a), turn(b)), strings.Compare(a, b))
	})
	for _, command := range commands {
		t.Run(command, func(t *testing.T) {
			if strings.HasPrefix(command, "workload ") {
				u.startEtcd(t)
			}
			u.paste(t, examples[command], endless[command])
		})
	}
}

// user has a home folder, in which 'periplus up' runs, and an etcd.
type user struct {
	t    *testing.T
	home string
	env  []string
	etcd string // URL, once it runs
}

func newUser(t *testing.T) *user {
	home, err := os.MkdirTemp("/tmp", "ex") // short: paths of Unix sockets have at most 107 bytes
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(home) })
	bin := filepath.Join(home, "bin")
	if built := os.Getenv(harness.EnvBinaries); built != "" {
		bin = built
	} else if output, err := exec.Command("go", "build", "-o", bin+"/", "../../cmd/periplus").CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, output)
	}
	state := filepath.Join(home, ".local/state/periplus/up")
	if err := os.MkdirAll(state, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(state, "prefix"), []byte(prefix), 0o600); err != nil { // as an earlier 'up --prefix' would
		t.Fatal(err)
	}
	u := &user{t: t, home: home}
	u.env = append(os.Environ(), "HOME="+home, "XDG_STATE_HOME=", "XDG_CONFIG_HOME=", "PERIPLUS_CONFIG=", "PATH="+bin+":"+os.Getenv("PATH"))
	t.Cleanup(func() { u.command("periplus down").Run() })
	return u
}

// startEtcd starts it for a test and those after it. Where it cannot be had, the test is skipped.
func (u *user) startEtcd(t *testing.T) {
	realdeps.Path(t, "etcd")
	if u.etcd == "" {
		u.etcd = realdeps.StartEtcd(u.t).Endpoint
	}
}

// here has the addresses that are free here in place of those that a user has.
func (u *user) here(text string) string {
	return strings.NewReplacer("http://127.0.0.1:2379", u.etcd, "127.0.0.1:", prefix+".0.9:", "127.20.", prefix+".").Replace(text)
}

func (u *user) command(script string) *exec.Cmd {
	command := exec.Command("bash", "-e", "-c", script)
	command.Dir, command.Env = u.home, u.env
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C reaches the shell and what runs in it
	return command
}

// examples adds those of the command with these words, and of all below it.
func (u *user) examples(all map[string]string, words ...string) {
	path := strings.Join(words, " ")
	help, err := u.command("periplus " + path + " --help").Output()
	if err != nil {
		u.t.Fatalf("%s --help: %v", path, err)
	}
	if example := regexp.MustCompile(`(?s)\nExamples:\n(.*?)\n\n\S`).FindSubmatch(help); example != nil {
		all[path] = string(example[1])
	}
	if !bytes.Contains(help, []byte(" [command]\n")) {
		return
	}
	children, err := u.command("periplus __complete " + path + " ''").Output()
	if err != nil {
		u.t.Fatalf("commands of %q: %v", path, err)
	}
	for line := range strings.Lines(string(children)) {
		if name, _, ok := strings.Cut(line, "\t"); ok && name[0] != '-' && name != "help" && name != "completion" {
			u.examples(all, append(words, name)...)
		}
	}
}

// paste runs an example to its end. One that has none gets a Ctrl-C once it works.
func (u *user) paste(t *testing.T, example, works string) {
	var out output
	command := u.command(u.here(example))
	command.Stdout, command.Stderr = &out, &out
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- command.Wait() }()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for works != "" && !u.seen(ctx, u.here(works), &out) && len(ended) == 0 && ctx.Err() == nil {
		time.Sleep(100 * time.Millisecond)
	}
	if works != "" {
		syscall.Kill(-command.Process.Pid, syscall.SIGINT)
	}
	select {
	case err := <-ended:
		if err != nil {
			t.Errorf("%v\n%s\n%s", err, example, &out)
		}
	case <-ctx.Done():
		syscall.Kill(-command.Process.Pid, syscall.SIGKILL)
		t.Errorf("it still runs: %v\n%s\n%s", errors.Join(ctx.Err(), <-ended), example, &out)
	}
}

func (u *user) seen(ctx context.Context, works string, out *output) bool {
	if !strings.HasPrefix(works, "http") {
		return regexp.MustCompile(works).MatchString(out.String())
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, works, nil)
	if err != nil {
		return false
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// output is written by a process and read by the test.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}
