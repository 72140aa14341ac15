package dashboard

import (
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/periplus-mesh/periplus/integration/browser"
)

// A reverse proxy names itself in Origin and the dashboard in Host. Browsers say over TLS that the request is the page's own;
// over plain HTTP they do not, and the page then does without the stream.
func TestBehindAReverseProxy(t *testing.T) {
	c := start(t, nil)
	target, err := url.Parse(c.url)
	if err != nil {
		t.Fatal(err)
	}
	b := browser.Start(t)
	for name, c := range map[string]struct {
		drops string
		plain bool // the page asks again and again, instead of listening to a stream
	}{"over TLS": {"", false}, "over plain HTTP": {"Sec-Fetch-Site", true}} {
		t.Run(name, func(t *testing.T) {
			var plain atomic.Bool
			proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
				r.SetURL(target)
				r.Out.Header.Del(c.drops)
				if strings.HasSuffix(r.In.URL.Path, "/GetStatus") {
					plain.Store(true)
				}
			}})
			defer proxy.CloseClientConnections()
			p := b.Page(t)
			p.Open(proxy.URL + "/#/now")
			p.Until("the page is live", `document.querySelector(".when .dot")`)
			p.Eval(nil, `shown = document.querySelector(".when b").textContent`)
			p.Until("the page goes on", `document.querySelector(".when b").textContent !== shown && document.querySelector(".when .dot")`)
			p.Quiet()
			if got := plain.Load(); got != c.plain {
				t.Errorf("plain requests for the status: %v, want %v", got, c.plain)
			}
		})
	}
}
