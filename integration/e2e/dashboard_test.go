package e2e

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/periplus-mesh/periplus/integration/browser"
)

// views are addresses of the dashboard, with what each says of the mesh of 'up'.
var views = []struct {
	name, address string
	says          []string
}{
	{"now", "#/now?of=all", []string{"us-east", "ap-south", "What changed", "Slowest 1 %"}},
	{"table", "#/now?of=all&as=table&last=1440", []string{"us-east", "/s", "Slowest 1 %"}},
	{"services", "#/services", []string{"3 in 3 regions", "inventory.shop", "well", "/s"}},
	{"graph", "#/services?as=graph", []string{"Outside of the mesh", "storefront"}},
	{"service", "#/services/shop/catalog?from=eu-west", []string{
		"storefront.shop asks: GET catalog.shop/", "catalog-eu-west-a", "Delivered", "to ap-south, us-east", "inventory.shop", "periplus explain --from eu-west catalog.shop",
	}},
	{"nobody", "#/services/shop/nobody", []string{"No cluster has nobody.shop"}},
	{"clusters", "#/clusters", []string{"us-east", "connected", "controller-ap-south", "leads"}},
	{"policies", "#/policies?text=gateway%20shop/ingress", []string{"It is in force.", "periplus policy history Gateway ingress -n shop", "kind: Gateway"}},
	{"trust", "#/trust", []string{"Root of eu-west.mesh", "ap-south.mesh"}},
}

// Each view shows what the mesh does, to everybody and at every replica.
func TestViewsInABrowser(t *testing.T) {
	p := browser.Start(t).Page(t)
	for i, view := range views {
		p.Open(running.plan.DashboardURL(i%3) + view.address)
		p.Says(view.says...)
		p.Legible(view.name)
	}
	p.Quiet()
}

func TestDashboardByKeyboard(t *testing.T) {
	p := browser.Start(t).Page(t)
	p.Open(running.plan.DashboardURL(0) + "#/trust")
	p.Says("Root of eu-west.mesh")
	p.Press("Tab", "Enter")
	p.Until("the header is skipped, and the view stays", `document.activeElement.id === "main" && location.hash === "#/trust"`)
	p.Press("/", "i", "n", "v")
	p.Says("inventory.shop")
	p.Legible("search")
	p.Press("Enter")
	p.Says("asks: GET inventory.shop/")
	p.Eval(nil, `document.querySelector("[name=path]").focus()`)
	p.Press("/", "$", "'", "<", "b", ">", "Enter")
	p.Says("asks: GET inventory.shop/$'<b>", `'inventory.shop/$'\''<b>'`)
	p.Until("the question is in the address", `location.hash.includes("path=/")`)
	p.Quiet()
}

// The dashboard's listener has no certificate, so nothing that changes state is reachable there.
func TestDashboardIsReadOnly(t *testing.T) {
	base := strings.TrimSuffix(running.plan.DashboardURL(0), "/")
	for _, method := range []string{
		"ClusterService/RegisterCluster", "ClusterService/RemoveCluster", "ClusterService/SetClusterState", "ClusterService/RotateCluster",
		"PolicyService/ApplyPolicy", "PolicyService/DeletePolicy", "MeshService/AddMember", "MeshService/RemoveMember",
		"RolloutService/StartRollout", "RolloutService/AbortRollout",
	} {
		response, err := http.Post(base+"/periplus.v1."+method, "application/json", strings.NewReader(`{"id":"eu-west"}`))
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if response.StatusCode < 400 {
			t.Errorf("%s: status %d %s", method, response.StatusCode, body)
		}
	}
}
