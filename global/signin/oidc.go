package signin

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"html"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/oauth2"

	"github.com/periplus-mesh/periplus/internal/textfile"
)

const (
	callback = "oauth2/callback"
	// Cookies. That of an attempt has the state in its name, because several tabs may sign in at once.
	sessionCookie = "periplus_session"
	attemptCookie = "periplus_attempt_"
	sessionFor    = 8 * time.Hour
	attemptFor    = 10 * time.Minute
	askFor        = 10 * time.Second
)

// provider signs people in by the authorization code flow with PKCE (OpenID Connect Core 3.1, RFC 7636).
type provider struct {
	Config
	secret string
	key    []byte // of cookies
	signer jose.Signer
	log    *slog.Logger
	known  atomic.Pointer[oidc.Provider]
}

func newProvider(c Config, log *slog.Logger) (*provider, error) {
	if c.Issuer == "" || c.ClientID == "" || c.SecretFile == "" || c.URL == "" || len(c.Allow) == 0 {
		return nil, errors.New("OIDC needs --dashboard-url and --dashboard-oidc-issuer, -client-id, -client-secret-file and -allow")
	}
	for _, address := range []string{c.Issuer, c.URL} {
		u, err := url.Parse(address)
		if err != nil || u.Scheme != "https" && (u.Scheme != "http" || u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback()) {
			return nil, fmt.Errorf("%q: want https://HOST, because a sign-in must not travel in plain text", address)
		}
	}
	for _, who := range c.Allow {
		if who != "*" && !strings.Contains(who, "@") && !strings.HasPrefix(who, "group:") {
			return nil, fmt.Errorf("--dashboard-oidc-allow %q: want NAME@DOMAIN, @DOMAIN, group:NAME or *", who)
		}
	}
	data, err := os.ReadFile(c.SecretFile)
	if err != nil {
		return nil, err
	}
	p := &provider{Config: c, secret: string(bytes.TrimSpace(textfile.Decode(data))), log: log}
	if len(p.secret) < 16 {
		return nil, fmt.Errorf("%s: want a secret of 16 characters or more, because it signs the sessions too", c.SecretFile)
	}
	mac := hmac.New(sha256.New, []byte(p.secret))
	fmt.Fprintf(mac, "periplus dashboard %q %q", c.URL, slices.Sorted(slices.Values(c.Allow))) // another list ends all sessions
	p.key = mac.Sum(nil)
	p.signer, err = jose.NewSigner(jose.SigningKey{Algorithm: jose.HS256, Key: p.key}, nil)
	return p, err
}

func (p *provider) serve(next http.Handler, w http.ResponseWriter, r *http.Request) {
	session, in := p.cookie(r, sessionCookie)
	var err error
	switch {
	case r.URL.Path == "/"+callback:
		err = p.finish(w, r)
	case in:
		until(session.Expiry.Time(), next, w, r)
	case r.URL.Path == "/":
		err = p.begin(w, r)
	default:
		connect.NewErrorWriter().Write(w, r, connect.NewError(connect.CodeUnauthenticated, errors.New("not signed in: load the page again")))
	}
	if err != nil {
		p.log.Warn("sign-in to the dashboard failed", "audit", true, "peer", r.RemoteAddr, "err", err)
		http.Error(w, "The sign-in failed; the controller's log says why. Begin again at "+p.URL, http.StatusForbidden)
	}
}

func (p *provider) discover(ctx context.Context) (*oidc.Provider, *oauth2.Config, error) {
	if p.known.Load() == nil {
		found, err := oidc.NewProvider(oidc.ClientContext(ctx, &http.Client{Timeout: askFor}), p.Issuer)
		if err != nil {
			return nil, nil, err
		}
		p.known.Store(found)
	}
	known := p.known.Load()
	return known, &oauth2.Config{
		ClientID: p.ClientID, ClientSecret: p.secret, Endpoint: known.Endpoint(), RedirectURL: p.URL + callback,
		Scopes: append([]string{oidc.ScopeOpenID, "email"}, p.Scopes...),
	}, nil
}

// leave goes to the provider by a script and not by a redirect, because only a script sees the part of the address behind "#", which
// says what somebody wanted to look at. The dashboard takes it up again.
const leave = `sessionStorage.setItem("wanted", location.hash); location.replace(document.links[0].href)`

func (p *provider) begin(w http.ResponseWriter, r *http.Request) error {
	_, client, err := p.discover(r.Context())
	if err != nil {
		return err
	}
	state, verifier, sum := rand.Text(), oauth2.GenerateVerifier(), sha256.Sum256([]byte(leave))
	if err := p.setCookie(w, attemptCookie+state, verifier, attemptFor); err != nil {
		return err
	}
	w.Header().Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'; script-src 'sha256-"+base64.StdEncoding.EncodeToString(sum[:])+"'")
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(http.StatusUnauthorized)
	fmt.Fprintf(w, `<!doctype html><html lang="en"><title>Periplus</title><a href="%s">Sign in</a><script>%s</script>`,
		html.EscapeString(client.AuthCodeURL(state, oidc.Nonce(state), oauth2.S256ChallengeOption(verifier))), leave)
	return nil
}

func (p *provider) finish(w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	state := query.Get("state")
	attempt, ok := p.cookie(r, attemptCookie+state)
	if !ok {
		return errors.New("this browser did not begin it, or too long ago")
	}
	http.SetCookie(w, &http.Cookie{Name: attemptCookie + state, Path: "/", MaxAge: -1})
	if query.Has("error") {
		return fmt.Errorf("the provider says %q", query.Get("error"))
	}
	who, err := p.identify(r.Context(), query.Get("code"), attempt.Subject, state)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(p.Allow, who.is) {
		return fmt.Errorf("%q (verified: %v, groups: %q) is not among --dashboard-oidc-allow", who.Email, who.Verified, who.Groups)
	}
	if err := p.setCookie(w, sessionCookie, who.Email, sessionFor); err != nil {
		return err
	}
	p.log.Info("signed in to the dashboard", "audit", true, "author", who.Email)
	http.Redirect(w, r, p.URL, http.StatusSeeOther)
	return nil
}

// user is what an ID token says.
type user struct {
	Email    string   `json:"email"`
	Verified bool     `json:"email_verified"`
	Groups   []string `json:"groups"`
}

// is believes an address only if the provider has verified it, because many let people type any.
func (u user) is(allowed string) bool {
	if group, ok := strings.CutPrefix(allowed, "group:"); ok {
		return slices.Contains(u.Groups, group)
	}
	email, allowed := strings.ToLower(u.Email), strings.ToLower(allowed)
	return allowed == "*" || u.Verified && (email == allowed || allowed[0] == '@' && strings.HasSuffix(email, allowed))
}

func (p *provider) identify(ctx context.Context, code, verifier, nonce string) (who user, err error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	known, client, err := p.discover(ctx)
	if err != nil {
		return who, err
	}
	tokens, err := client.Exchange(ctx, code, oauth2.VerifierOption(verifier))
	if err != nil {
		return who, err
	}
	raw, _ := tokens.Extra("id_token").(string)
	token, err := known.Verifier(&oidc.Config{ClientID: p.ClientID}).Verify(ctx, raw)
	if err != nil {
		return who, err
	}
	if token.Nonce != nonce {
		return who, errors.New("the ID token is of another sign-in")
	}
	err = token.Claims(&who)
	return who, err
}

// setCookie signs the name too, so that an attempt, which everybody gets, is no session.
func (p *provider) setCookie(w http.ResponseWriter, name, value string, life time.Duration) error {
	signed, err := jwt.Signed(p.signer).Claims(jwt.Claims{ID: name, Subject: value, Expiry: jwt.NewNumericDate(time.Now().Add(life))}).Serialize()
	if err != nil {
		return err
	}
	w.Header().Set("Cache-Control", "no-store")
	http.SetCookie(w, &http.Cookie{
		Name: name, Value: signed, Path: "/", MaxAge: int(life.Seconds()), HttpOnly: true, Secure: strings.HasPrefix(p.URL, "https:"), SameSite: http.SameSiteLaxMode,
	})
	return nil
}

func (p *provider) cookie(r *http.Request, name string) (claims jwt.Claims, ok bool) {
	c, err := r.Cookie(name)
	if err != nil {
		return claims, false
	}
	token, err := jwt.ParseSigned(c.Value, []jose.SignatureAlgorithm{jose.HS256})
	ok = err == nil && token.Claims(p.key, &claims) == nil && claims.ID == name && time.Now().Before(claims.Expiry.Time())
	return claims, ok
}
