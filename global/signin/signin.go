// Package signin asks who wants to read the dashboard: by a client certificate, or at a provider of OpenID Connect.
//
// Nothing is kept of a session but its signed cookie, so every replica with the same flags knows it. Metrics and probes are
// answered to everybody, because scrapers and kubelets cannot sign in.
package signin

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/periplus-mesh/periplus/internal/textfile"
)

// Config says how people sign in. The zero Config lets everybody in, without TLS.
type Config struct {
	// Certificate and Key are PEM files with which the dashboard speaks TLS. They are read for each connection, so they may be renewed.
	Certificate, Key string
	// ClientCA is a PEM file of the authorities whose client certificates sign in.
	ClientCA string
	// Issuer is the provider's URL; ClientID and SecretFile are the dashboard's account there.
	Issuer, ClientID, SecretFile string
	// URL is the dashboard's address as browsers have it.
	URL string
	// Allow is who of the provider's users may read: ada@example.com, @example.com, group:sre, or * for all.
	Allow []string
	// Scopes are asked for beside openid and email; some providers tell groups only for one.
	Scopes []string
}

// Gate stands before the dashboard. The zero Gate lets everybody in.
type Gate struct {
	// TLS is for the listener; nil: plain HTTP.
	TLS *tls.Config
	// URL of the dashboard, with a slash at its end; "": not known.
	URL      string
	provider *provider
}

// New reads the files. The provider is not asked before somebody comes, so that a controller starts without it.
func New(c Config, log *slog.Logger) (g Gate, err error) {
	if c.URL != "" {
		g.URL = strings.TrimSuffix(c.URL, "/") + "/"
	}
	if c.Certificate+c.Key+c.ClientCA != "" {
		if g.TLS, err = c.tls(); err != nil {
			return Gate{}, err
		}
	}
	if c.Issuer+c.ClientID+c.SecretFile != "" || len(c.Allow) > 0 {
		c.URL = g.URL
		g.provider, err = newProvider(c, log)
	}
	return g, err
}

func (c Config) tls() (*tls.Config, error) {
	if c.Certificate == "" || c.Key == "" {
		return nil, errors.New("TLS needs --dashboard-tls-cert and --dashboard-tls-key")
	}
	first, err := textfile.KeyPair(c.Certificate, c.Key)
	if err != nil {
		return nil, err
	}
	var last atomic.Pointer[tls.Certificate]
	last.Store(&first)
	out := &tls.Config{NextProtos: []string{"h2", "http/1.1"}, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		if pair, err := textfile.KeyPair(c.Certificate, c.Key); err == nil { // else one of the two is just being replaced
			last.Store(&pair)
		}
		return last.Load(), nil
	}}
	if c.ClientCA == "" {
		return out, nil
	}
	roots, err := textfile.Certificates(c.ClientCA)
	out.ClientAuth, out.ClientCAs = tls.VerifyClientCertIfGiven, x509.NewCertPool()
	for _, root := range roots {
		out.ClientCAs.AddCert(root)
	}
	return out, err
}

// Asks tells whether people have to sign in.
func (g Gate) Asks() bool { return g.provider != nil || g.TLS != nil && g.TLS.ClientCAs != nil }

// Protect lets next answer those who have signed in, and open answer scrapers and probes.
func (g Gate) Protect(next, open http.Handler) http.Handler {
	if !g.Asks() {
		return open
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/metrics", r.URL.Path == "/ready", r.URL.Path == "/healthz":
			open.ServeHTTP(w, r)
		case r.TLS != nil && len(r.TLS.VerifiedChains) > 0:
			until(r.TLS.VerifiedChains[0][0].NotAfter, next, w, r)
		case g.provider != nil:
			g.provider.serve(next, w, r)
		default:
			http.Error(w, "This dashboard asks for a client certificate.", http.StatusForbidden)
		}
	})
}

// until ends a stream when the right to read it does.
func until(end time.Time, next http.Handler, w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithDeadline(r.Context(), end)
	defer cancel()
	if ctx.Err() != nil {
		http.Error(w, "The sign-in has ended.", http.StatusForbidden)
		return
	}
	next.ServeHTTP(w, r.WithContext(ctx))
}
