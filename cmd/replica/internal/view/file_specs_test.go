package view

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// TestFileIsDecodedOncePerVersion: `fleetgate wait -f` asks about each object of a file.
func TestFileIsDecodedOncePerVersion(t *testing.T) {
	file, specs := filepath.Join(t.TempDir(), "routes.yaml"), new(specHashCache)
	ask := func() string {
		return specs.lookup(file+":1", member.Ref{Kind: "HTTPRoute", Namespace: "shop", Name: "r0"})
	}
	write := func(routes int) (hash string, allocations float64) {
		var b strings.Builder
		for i := range routes {
			fmt.Fprintf(&b, "---\napiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\n"+
				"metadata: {namespace: shop, name: r%d}\nspec: {hostnames: [of%d.example]}\n", i, routes)
		}
		if err := os.WriteFile(file, []byte(b.String()), 0o600); err != nil {
			t.Fatal(err)
		}
		if old := time.Now().Add(-time.Hour); os.Chtimes(file, old, old) != nil {
			t.Fatal("cannot set the time of the file")
		}
		return ask(), testing.AllocsPerRun(20, func() { ask() })
	}
	before, few := write(10)
	after, many := write(100)
	if before == "" || after == "" || before == after {
		t.Errorf("the hashes of two versions are %q and %q", before, after)
	}
	if many > 2*few+100 {
		t.Errorf("%.0f allocations among 100 routes, and %.0f among 10", many, few)
	}
}

// TestFileChangesWithinOneTick: two versions of a file can have the same size and time.
func TestFileChangesWithinOneTick(t *testing.T) {
	file, specs, tick := filepath.Join(t.TempDir(), "route.yaml"), new(specHashCache), time.Now().Add(time.Hour)
	hashes := map[string]bool{}
	for _, host := range []string{"a", "b"} {
		text := "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {namespace: shop, name: r}\n" +
			"spec: {hostnames: [" + host + ".example]}\n"
		if err := errors.Join(os.WriteFile(file, []byte(text), 0o600), os.Chtimes(file, tick, tick)); err != nil {
			t.Fatal(err)
		}
		hashes[specs.lookup(file+":1", member.Ref{Kind: "HTTPRoute", Namespace: "shop", Name: "r"})] = true
	}
	if len(hashes) != 2 || hashes[""] {
		t.Errorf("the hashes of two versions are %v", hashes)
	}
}
