package global

import (
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/periplus-mesh/periplus/global"
	"github.com/periplus-mesh/periplus/global/admin"
	"github.com/periplus-mesh/periplus/global/signin"
)

// dashboardFlags say who may read the dashboard, and where it links to.
type dashboardFlags struct {
	signin.Config
	links []string
}

func (d *dashboardFlags) add(c *cobra.Command) {
	flags := c.Flags()
	flags.StringVar(&d.URL, "dashboard-url", "", "address of the dashboard as browsers have it (default: that of --dashboard-address)")
	flags.StringVar(&d.Certificate, "dashboard-tls-cert", "", "PEM file with the certificate by which the dashboard speaks TLS")
	flags.StringVar(&d.Key, "dashboard-tls-key", "", "PEM file with its key")
	flags.StringVar(&d.ClientCA, "dashboard-client-ca", "", "PEM file with the authorities whose client certificates sign in to the dashboard")
	flags.StringVar(&d.Issuer, "dashboard-oidc-issuer", "", "URL of the OpenID Connect provider at which people sign in to the dashboard")
	flags.StringVar(&d.ClientID, "dashboard-oidc-client-id", "", "the dashboard's client ID there")
	flags.StringVar(&d.SecretFile, "dashboard-oidc-client-secret-file", "", "file with its client secret")
	flags.StringSliceVar(&d.Allow, "dashboard-oidc-allow", nil, "who may read: NAME@DOMAIN, @DOMAIN, group:NAME, or * for all of the provider's users")
	flags.StringSliceVar(&d.Scopes, "dashboard-oidc-scope", nil, "scopes beside openid and email, such as groups")
	flags.StringArrayVar(&d.links, "dashboard-link", nil, "link on each service's page, NAME=URL with {service}, {name}, {namespace}, {host}, {from}, {to} (repeatable)")
}

func (d *dashboardFlags) into(c *global.Config, log *slog.Logger) (err error) {
	for _, text := range d.links {
		link, err := admin.ParseLink(text)
		if err != nil {
			return fmt.Errorf("--dashboard-link %w", err)
		}
		c.Links = append(c.Links, link)
	}
	c.SignIn, err = signin.New(d.Config, log)
	return err
}
