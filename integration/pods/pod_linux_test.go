package pods

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/periplus-mesh/periplus/integration/harness"
	"github.com/periplus-mesh/periplus/integration/realdeps"
)

// The test's program is also an application and a gRPC client, neither of which knows of the mesh.
func TestMain(m *testing.M) {
	switch {
	case len(os.Args) == 3 && os.Args[1] == "serve":
		serve(os.Args[2])
	case len(os.Args) == 3 && os.Args[1] == "call":
		conn := must(grpc.NewClient(os.Args[2], grpc.WithTransportCredentials(insecure.NewCredentials())))
		fmt.Println(healthpb.NewHealthClient(conn).Check(context.Background(), new(healthpb.HealthCheckRequest)))
	default:
		m.Run()
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// serve speaks HTTP at 8080 and 8081, gRPC at 9090, and first at 2525.
func serve(name string) {
	for _, port := range []string{":8080", ":8081"} {
		go http.Serve(must(net.Listen("tcp", port)), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, caller, _ := strings.Cut(r.Header.Get("X-Forwarded-Client-Cert"), "URI=")
			fmt.Fprintf(w, "%s for <%s>", name, caller)
		}))
	}
	server := grpc.NewServer()
	healthpb.RegisterHealthServer(server, health.NewServer())
	go server.Serve(must(net.Listen("tcp", ":9090")))
	for l := must(net.Listen("tcp", ":2525")); ; {
		conn := must(l.Accept())
		fmt.Fprintln(conn, "220", name)
		conn.Close()
	}
}

// isolated runs the test again in a process with a network and mounts of its own, and returns false; there it returns true.
func isolated(t *testing.T) bool {
	const inside = "PERIPLUS_TEST_OWN_NETWORK"
	if os.Getenv(inside) != "" {
		return true
	}
	for _, program := range []string{"ip", "setpriv", "curl"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	for _, component := range []string{"etcd", "kube-apiserver", "kubectl"} {
		realdeps.Path(t, component) // nothing can be fetched inside
	}
	command := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=8m", "-test.v")
	command.Env = append(os.Environ(), inside+"=1", "no_proxy=*", "NO_PROXY=*")
	command.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	out, err := command.CombinedOutput()
	switch {
	case errors.Is(err, syscall.EPERM), errors.Is(err, syscall.ENOSPC):
		t.Skip("network namespaces are not allowed:", err)
	case err != nil:
		t.Errorf("%v\n%s", err, out)
	case strings.Contains(string(out), "--- SKIP"):
		t.Skipf("%s", out)
	}
	return false
}

func sh(t *testing.T, script string, args ...string) {
	t.Helper()
	if out, err := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// node makes the test's network the router between pods, with the control plane's addresses and a nameserver that knows the pod "outside".
func node(t *testing.T) {
	sh(t, `ip link set lo up
		for a in 0.1 250.1 1.2 1.11 2.2 2.11; do ip addr add 10.77.$a/32 dev lo; done
		echo 1 >/proc/sys/net/ipv4/ip_forward; echo 1 >/proc/sys/net/ipv6/conf/all/forwarding
		printf 'nameserver 10.77.0.1\nsearch shop.svc.cluster.local svc.cluster.local\noptions ndots:5\n' >"$1/resolv.conf"
		mount --bind "$1/resolv.conf" /etc/resolv.conf
		mount -t tmpfs none /run`, t.TempDir())
	go dns.ActivateAndServe(nil, must(net.ListenPacket("udp", "10.77.0.1:53")), dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) {
		answer, q := new(dns.Msg).SetReply(question), question.Question[0]
		if answer.Authoritative = true; q.Name != "www.example.test." {
			answer.Rcode = dns.RcodeNameError
		} else if q.Qtype == dns.TypeA {
			answer.Answer = []dns.RR{must(dns.NewRR(q.Name + " A 10.77.1.25"))}
		}
		_ = w.WriteMsg(answer)
	}))
}

// pod is a network namespace.
type pod struct {
	name    string
	cluster *harness.Cluster
	host    int
}

func newPod(t *testing.T, c *harness.Cluster, name string, host int) pod {
	sh(t, `ip netns add $1; ip link add $1 type veth peer name eth0 netns $1; ip link set $1 up
		ip route add $2 dev $1; ip addr add $3::1/64 dev $1 nodad
		ip -n $1 link set lo up; ip -n $1 link set eth0 up; ip -n $1 addr add $2 dev eth0; ip -n $1 addr add $3::2/64 dev eth0 nodad
		ip -n $1 route add default via 10.77.0.1 dev eth0 onlink; ip -n $1 route add default via $3::1`, name, c.Host(host), fmt.Sprintf("fd00:%d:%d", c.Number, host))
	p := pod{name, c, host}
	realdeps.Run(t, name, "ip", nil, "netns", "exec", name, os.Args[0], "serve", name)
	return p
}

// join sets the rules and starts the sidecar.
func (p pod) join(t *testing.T, m *harness.Mesh, service string, ports ...string) pod {
	sh(t, `ip netns exec $1 "$2" proxy intercept --proxy-group 1337`, p.name, m.Program("periplus"))
	args := []string{"--intercept"}
	for _, port := range ports {
		args = append(args, "--inbound", port)
	}
	p.cluster.Sidecar(harness.SidecarOptions{
		Name: p.name, Service: service, Zone: "a", Host: p.host, Args: args,
		Through: strings.Fields("ip netns exec " + p.name + " setpriv --regid 1337 --clear-groups --pdeathsig keep"),
	})
	return p
}

// prints waits until a command in the pod prints a text; the exit code follows what the command prints.
func (p pod) prints(t *testing.T, want string, command ...string) {
	t.Helper()
	harness.Eventually(t, 30*time.Second, p.name+": "+strings.Join(command, " "), func() error {
		out, err := exec.Command("ip", slices.Concat([]string{"netns", "exec", p.name, "timeout", "8"}, command)...).CombinedOutput()
		if got := fmt.Sprint(string(out), err); !strings.Contains(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}
