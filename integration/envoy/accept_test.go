package envoy

import (
	"crypto"
	"crypto/x509"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/translate"
	"github.com/periplus-mesh/periplus/internal/translate/translatetest"
	"github.com/periplus-mesh/periplus/proxy/certificate/certificatetest"
	"github.com/periplus-mesh/periplus/trust/trusttest"
)

// randomWorlds is how many meshes are drawn.
const randomWorlds = 60

var only = flag.Int("seed", -1, "draw this random mesh alone")

func marshalKey(key crypto.PrivateKey) ([]byte, error) { return x509.MarshalPKCS8PrivateKey(key) }

// Every golden file of the translation, and meshes drawn at random with every policy feature in them, are accepted
// whole by Envoy, by both variants of xDS, and by the mesh's own proxy.
func TestEverythingIsAccepted(t *testing.T) {
	b, partner := newBench(t), t.TempDir()
	if err := certificatetest.Write(partner, trusttest.NewCA("partner.example"), "partner.example"); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("../../internal/translate/catalog/testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no golden files", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			data, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			input, _, _ := strings.Cut(string(data), "\n--\n")
			input = strings.ReplaceAll(input, "/etc/partner", partner) // Envoy refuses what names a file that is not there
			var s translatetest.Script
			if err := s.Run(input); err != nil {
				t.Fatal(err)
			}
			if s.View.Role.Proxyless() {
				return // for gRPC's own client, not for a proxy
			}
			if err := b.accepted(s.View, s.Objects()); err != nil {
				t.Error(err)
			}
		})
	}
	worlds := rapid.Custom(func(t *rapid.T) mesh.Delta { return translatetest.Start(t) })
	views := rapid.Custom(func(t *rapid.T) translate.View { return translatetest.View(t, translatetest.AnyCluster(t)) })
	for seed := range randomWorlds {
		v := views.Example(seed)
		if v.Role.Proxyless() || *only >= 0 && *only != seed {
			continue
		}
		if w := v.Declared(); w.InterceptPort != 0 { // binds a port on all addresses, and so needs a network of its own: see package pods
			w.InterceptPort = 0
			v.Workload = w.JSON()
		}
		var objects []mesh.Object
		for _, object := range new(mesh.Store).Update(worlds.Example(seed)).All() {
			objects = append(objects, object)
		}
		if err := b.accepted(v, objects); err != nil {
			t.Errorf("random mesh %d: %v", seed, err)
		}
	}
}
