package pods

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/periplus-mesh/periplus/integration/harness"
	"github.com/periplus-mesh/periplus/integration/realdeps"
)

const services = `
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop}, spec: {ports: [{name: http, port: 80, targetPort: 8080}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: queue, namespace: shop}, spec: {clusterIP: None, ports: [{name: tcp, port: 2525}, {name: http, port: 8080}]}}
`

func policy(group, kind, spec string) string {
	return fmt.Sprintf("apiVersion: %s.istio.io/v1\nkind: %s\nmetadata: {name: test, namespace: shop}\nspec: %s\n", group, kind, spec)
}

func TestUnchangedApplications(t *testing.T) {
	if !isolated(t) {
		return
	}
	node(t)
	kube := realdeps.StartKubernetes(t, realdeps.StartEtcd(t), "east")
	kube.Kubectl("---"+services, "apply", "-f", "-")
	clusterIP := kube.Kubectl("", "get", "service", "-n", "shop", "web", "-o", "jsonpath={.spec.clusterIP}")
	m := harness.New(t, harness.Options{Prefix: "10.77"})
	east, west := m.Cluster(harness.ClusterOptions{Name: "east"}), m.Cluster(harness.ClusterOptions{Name: "west"})
	east.Authority()
	west.Authority()
	east.AgentProgram = "periplus-agent"
	east.Agent("--kubeconfig", kube.Kubeconfig)
	west.Agent("--services", west.Services("catalog.shop:http:80:http", "stock.shop:grpc:9090:grpc", "mail.shop:tcp:5432:tcp", "db.shop:tcp:5432:tcp"))
	west.Gateway("gateway", "a")

	web := newPod(t, east, "web-0", 21).join(t, m, "web.shop", "http:80:http:8080")
	queue := newPod(t, east, "queue-0", 22).join(t, m, "queue.shop", "tcp:2525:tcp:2525", "http:8080:http:8080")
	newPod(t, east, "queue-1", 23).join(t, m, "queue.shop", "tcp:2525:tcp:2525", "http:8080:http:8080")
	stranger := newPod(t, east, "stranger", 24)
	newPod(t, east, "outside", 25)
	newPod(t, west, "catalog-0", 21).join(t, m, "catalog.shop", "http:80:http:8080")
	newPod(t, west, "stock-0", 22).join(t, m, "stock.shop", "grpc:9090:grpc:9090")
	newPod(t, west, "mail-0", 23).join(t, m, "mail.shop", "tcp:5432:tcp:2525")
	const byWeb = " for <spiffe://east.test/ns/shop/sa/web>"

	t.Run("another cluster by name", func(t *testing.T) {
		for _, name := range []string{"catalog", "catalog.shop", "catalog.shop.svc.cluster.local", "catalog.shop.svc.clusterset.local"} {
			web.prints(t, "catalog-0"+byWeb, "curl", "-sS", name)
		}
		web.prints(t, "catalog-0"+byWeb, "env", "RES_OPTIONS=use-vc", "curl", "-sS", "catalog")
		web.prints(t, "catalog-0"+byWeb, "curl", "-sS", "-H", "Host: catalog", "127.0.0.1:15001")
		web.prints(t, "SERVING", os.Args[0], "call", "stock:9090")
		web.prints(t, "220 mail-0", "bash", "-c", "cat </dev/tcp/mail/5432")
	})
	t.Run("PostgreSQL at a port number that another service has too", func(t *testing.T) {
		postgres(t, newPod(t, west, "db-0", 24).join(t, m, "db.shop", "tcp:5432:tcp:5432"))
		web.prints(t, "answer 42", "psql", "-h", "db", "-U", "postgres", "-Atc", "select 'answer ' || 6 * 7")
	})
	t.Run("a ClusterIP, and the own pod", func(t *testing.T) {
		queue.prints(t, "web-0 for <spiffe://east.test/ns/shop/sa/queue>", "curl", "-sS", clusterIP)
		web.prints(t, "web-0"+byWeb, "curl", "-sS", "web")
		web.prints(t, "web-0 for <>", "curl", "-sS", east.Host(21)+":8080")
	})
	t.Run("pods of a headless service", func(t *testing.T) {
		for i := range 2 {
			web.prints(t, strings.Repeat(fmt.Sprintf("220 queue-%d\n", i), 20), "bash", "-c", "for i in {1..20}; do cat </dev/tcp/"+east.Host(22+i)+"/2525; done")
		}
		web.prints(t, "queue-1"+byWeb, "curl", "-sS", east.Host(23)+":8080")
	})
	t.Run("outside", func(t *testing.T) {
		web.prints(t, "outside for <>", "curl", "-sS", "www.example.test:8080")
		web.prints(t, "outside for <>", "curl", "-sS", "http://[fd00:1:25::2]:8080")
		web.prints(t, "Could not resolve", "curl", "-sS", "nobody.example.test")
		m.Apply(policy("networking", "ServiceEntry", "{hosts: [www.example.test], resolution: DNS, ports: [{name: http, number: 80, targetPort: 8080, protocol: HTTP}]}"))
		web.prints(t, "outside for <>", "curl", "-sS", "www.example.test")
		web.prints(t, "220 outside", "bash", "-c", "cat </dev/tcp/www.example.test/2525")
	})
	t.Run("a route changes under an open connection", func(t *testing.T) {
		out := filepath.Join(t.TempDir(), "answers")
		realdeps.Run(t, "curl", "ip", nil, "netns", "exec", web.name, "sh", "-c", "exec curl -sN --rate 10/s -w ' new %{num_connects};' 'catalog/[1-900]' >"+out)
		web.prints(t, byWeb+" new 0;", "cat", out)
		m.Apply(policy("networking", "VirtualService", "{hosts: [catalog], http: [{directResponse: {status: 200, body: {string: closed}}}]}"))
		web.prints(t, byWeb+" new 0;closed new 0;", "cat", out)
	})
	t.Run("who gets in", func(t *testing.T) {
		stranger.prints(t, "curl: (5", "curl", "-sS", east.Host(21)+":8080")
		m.Apply(policy("security", "PeerAuthentication", "{mtls: {mode: PERMISSIVE}}"))
		stranger.prints(t, "web-0 for <>", "curl", "-sS", east.Host(21)+":8080")
		stranger.prints(t, "220 queue-0", "bash", "-c", "cat </dev/tcp/"+east.Host(22)+"/2525")
		sh(t, "curl -sS 'http://[fd00:1:21::2]:8080' | grep web-0")
		for _, undeclared := range []string{":8081", ":15006"} {
			stranger.prints(t, "curl: (5", "curl", "-sS", east.Host(21)+undeclared)
		}
		m.Apply(policy("security", "AuthorizationPolicy", "{rules: [{from: [{source: {principals: [cluster.local/ns/shop/sa/web]}}]}]}"))
		stranger.prints(t, "access denied", "curl", "-sS", east.Host(21)+":8080")
		queue.prints(t, "access denied", "curl", "-sS", "web")
		web.prints(t, "web-0"+byWeb, "curl", "-sS", "web")
	})
	t.Run("a sidecar of the wrong user, and the way back", func(t *testing.T) {
		periplus := m.Program("periplus")
		stranger.prints(t, "<nil>", periplus, "proxy", "intercept")
		stranger.prints(t, "own connections are intercepted", periplus, "proxy", "--intercept", "--bind", east.Host(24), "--name", "s", "--service", "s.shop",
			"--cluster", "east", "--network", "east", "--agent", east.AgentAddress, "--workload-socket", east.WorkloadSocket)
		stranger.prints(t, "<nil>", periplus, "proxy", "intercept", "--remove")
		stranger.prints(t, "outside for <>", "curl", "-sS", "www.example.test:8080")
	})
}

func postgres(t *testing.T, p pod) {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if len(found) == 0 {
		t.Skip("PostgreSQL is not installed")
	}
	dir := must(os.MkdirTemp("/tmp", "pg")) // another user must reach it
	t.Cleanup(func() { os.RemoveAll(dir) })
	const nobody = "setpriv --reuid 65534 --regid 65534 --clear-groups --pdeathsig keep "
	sh(t, `cd $1; chown 65534 .; `+nobody+`$2 --no-sync -U postgres -A trust $1; echo host all all all trust >pg_hba.conf`, dir, found[0])
	realdeps.Run(t, "postgres", "ip", nil, strings.Fields("netns exec "+p.name+" "+nobody+filepath.Dir(found[0])+"/postgres -h * -k "+dir+" -D "+dir)...)
}
