package admin

import (
	"context"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"time"

	"connectrpc.com/connect"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/mesh"
)

// Link leads from a service's page to another tool. Made by [ParseLink].
type Link struct{ name, template string }

// ParseLink reads NAME=URL, in which {service}, {name}, {namespace}, {host}, {from} and {to} are filled in.
func ParseLink(text string) (Link, error) {
	name, template, _ := strings.Cut(text, "=")
	l := Link{name, template}
	filled := l.fill(mesh.ServiceName{Namespace: "a", Name: "b"}, time.Time{}, time.Time{})
	if u, err := url.Parse(filled); name == "" || err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return Link{}, fmt.Errorf("%q: want NAME=https://HOST/PATH", text)
	}
	if unknown := placeholder.FindString(filled); unknown != "" {
		return Link{}, fmt.Errorf("%q: %s is unknown: write {service}, {name}, {namespace}, {host}, {from} or {to}", text, unknown)
	}
	return l, nil
}

// placeholder does not match the braces of a PromQL selector.
var placeholder = regexp.MustCompile(`\{\w+}`)

// fill escapes nothing, because the name of a service is made of DNS labels.
func (l Link) fill(s mesh.ServiceName, from, to time.Time) string {
	return strings.NewReplacer("{service}", s.String(), "{name}", s.Name, "{namespace}", s.Namespace, "{host}", s.Host(),
		"{from}", fmt.Sprint(from.UnixMilli()), "{to}", fmt.Sprint(to.UnixMilli())).Replace(l.template)
}

// ListLinks implements TrafficService.
func (s *server) ListLinks(_ context.Context, request *connect.Request[pb.ListLinksRequest]) (*connect.Response[pb.ListLinksResponse], error) {
	service, err := mesh.ParseServiceName(request.Msg.GetService())
	if err != nil {
		return nil, invalid(err)
	}
	from, to, err := span(request.Msg.GetFromMs(), request.Msg.GetToMs())
	if err != nil {
		return nil, err
	}
	response := new(pb.ListLinksResponse)
	for _, l := range s.Links {
		response.Items = append(response.Items, &pb.Link{Name: l.name, Url: l.fill(service, from, to)})
	}
	return connect.NewResponse(response), nil
}
