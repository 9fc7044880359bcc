package replica

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// TestFileIsDecodedOncePerVersion: `fleetgate wait -f` asks about each object of a file.
func TestFileIsDecodedOncePerVersion(t *testing.T) {
	file, specs := filepath.Join(t.TempDir(), "routes.yaml"), new(fileSpecs)
	ask := func() string {
		return specs.of(file+":1", member.Ref{Kind: "HTTPRoute", Namespace: "shop", Name: "r0"})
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
