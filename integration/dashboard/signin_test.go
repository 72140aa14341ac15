package dashboard

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc/oidctest"
	"golang.org/x/oauth2"

	"github.com/periplus-mesh/periplus/global"
	"github.com/periplus-mesh/periplus/global/signin"
	"github.com/periplus-mesh/periplus/integration/browser"
	"github.com/periplus-mesh/periplus/proxy/certificate/certificatetest"
	"github.com/periplus-mesh/periplus/trust/trusttest"
)

const secret, policiesCall = "a secret of the test", "/periplus.v1.PolicyService/GetPolicies?connect=v1&encoding=json&message={}"

// provider of OpenID Connect signs everybody in at once, with the claims that it is told.
func provider(t *testing.T, claims *atomic.Value) string {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	known, mux := &oidctest.Server{PublicKeys: []oidctest.PublicKey{{PublicKey: key.Public(), KeyID: "k", Algorithm: "RS256"}}}, http.NewServeMux()
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	known.SetIssuer(server.URL)
	mux.Handle("/", known)
	mux.HandleFunc("/auth", func(w http.ResponseWriter, r *http.Request) {
		back := url.Values{"state": {r.FormValue("state")}, "code": {r.URL.RawQuery}}
		http.Redirect(w, r, r.FormValue("redirect_uri")+"?"+back.Encode(), http.StatusFound)
	})
	mux.HandleFunc("/token", func(w http.ResponseWriter, r *http.Request) {
		asked, _ := url.ParseQuery(r.FormValue("code"))
		if r.FormValue("client_secret") != secret || oauth2.S256ChallengeFromVerifier(r.FormValue("code_verifier")) != asked.Get("code_challenge") {
			http.Error(w, "invalid_grant", http.StatusBadRequest)
			return
		}
		token := fmt.Sprintf(`{"iss": %q, "aud": "dashboard", "sub": "1", "exp": %d, "nonce": %q, %s}`, server.URL, time.Now().Unix()+60, asked.Get("nonce"), claims.Load())
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token": "a", "id_token": %q}`, oidctest.SignIDToken(key, "k", "RS256", token))
	})
	return server.URL
}

// fetch returns status 0 where nobody answers.
func fetch(client *http.Client, address string) (status int, body string) {
	response, err := client.Get(address)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

func guarded(t *testing.T, by signin.Config) *controller {
	return start(t, func(c *global.Config) {
		var err error
		by.URL = "http://" + c.DashboardListener.Addr().String()
		if c.SignIn, err = signin.New(by, c.Log); err != nil {
			t.Fatal(err)
		}
	})
}

func TestSignInByOIDC(t *testing.T) {
	const ada = `"email": "Ada@example.com", "email_verified": true`
	var claims atomic.Value
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte(secret+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := guarded(t, signin.Config{Issuer: provider(t, &claims), ClientID: "dashboard", SecretFile: file, Allow: []string{"@example.com", "group:sre"}})
	home, _ := url.Parse(c.url)
	for said, in := range map[string]bool{
		ada: true, `"groups": ["sre"]`: true, `"email": "ada@example.com"`: false, `"email": "eve@notexample.com", "email_verified": true`: false,
		ada + `, "aud": "other"`: false, ada + `, "nonce": "other"`: false, ada + `, "exp": 1`: false,
	} {
		claims.Store(said)
		jar, _ := cookiejar.New(nil)
		client := &http.Client{Jar: jar}
		_, page := fetch(client, c.url)
		jar.SetCookies(home, []*http.Cookie{{Name: "periplus_session", Value: jar.Cookies(home)[0].Value}})
		if status, _ := fetch(client, c.url+policiesCall); status != http.StatusUnauthorized {
			t.Errorf("the cookie of an attempt, as a session: %d", status)
		}
		link := strings.ReplaceAll(regexp.MustCompile(`href="(.*?)"`).FindStringSubmatch(page)[1], "&amp;", "&")
		if status, _ := fetch(http.DefaultClient, link); status != http.StatusForbidden {
			t.Errorf("another browser ends the sign-in: %d", status)
		}
		fetch(client, link)
		if status, _ := fetch(client, c.url+policiesCall); (status == http.StatusOK) != in {
			t.Errorf("%s: %d", said, status)
		}
	}
	claims.Store(ada)
	p := browser.Start(t).Page(t)
	p.Open(c.url + "/#/policies?show=history")
	p.Says("0 in force")
	p.Until("a pasted link survives the sign-in", `location.hash === "#/policies?show=history"`)
}

func TestSignInByCertificate(t *testing.T) {
	dir, ca, roots := t.TempDir(), trusttest.NewCA("people"), x509.NewCertPool()
	if err := certificatetest.Write(dir, ca, "mesh.example"); err != nil {
		t.Fatal(err)
	}
	roots.AddCert(ca.Root())
	c := guarded(t, signin.Config{Certificate: dir + "/tls.crt", Key: dir + "/tls.key", ClientCA: dir + "/ca.crt"})
	as := func(*x509.Certificate) {}
	for _, who := range []struct {
		certificate *tls.Certificate
		path        string
		want        int
	}{
		{ca.Certificate(as), policiesCall, 200}, {trusttest.NewCA("people").Certificate(as), policiesCall, 0},
		{new(tls.Certificate), policiesCall, 403}, {new(tls.Certificate), "/", 403}, {new(tls.Certificate), "/metrics", 200},
	} {
		client := &http.Client{Transport: &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{
			RootCAs: roots, ServerName: "mesh.example", GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return who.certificate, nil },
		}}}
		if status, body := fetch(client, strings.Replace(c.url, "http", "https", 1)+who.path); status != who.want {
			t.Errorf("%s: %d %.80s, want %d", who.path, status, body, who.want)
		}
		client.CloseIdleConnections()
	}
}
