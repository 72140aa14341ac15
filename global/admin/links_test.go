package admin

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/periplus-mesh/periplus/internal/mesh"
)

func TestLinks(t *testing.T) {
	for text, want := range map[string]string{
		`G=https://g.example/d?s={service}&q=up{job="{name}"}&from={from}`: `https://g.example/d?s=catalog.shop&q=up{job="catalog"}&from=1000`,
		"G=https://g.example/{servce}":                                     "{servce} is unknown",
		"G=javascript://x/%0aalert(1)":                                     "want NAME=https",
		"https://g.example/":                                               "want NAME=https",
	} {
		l, err := ParseLink(text)
		if got := l.fill(mesh.ServiceName{Namespace: "shop", Name: "catalog"}, time.Unix(1, 0), time.Unix(2, 0)); !strings.Contains(fmt.Sprint(got, err), want) {
			t.Errorf("%s: %s, %v", text, got, err)
		}
	}
}
