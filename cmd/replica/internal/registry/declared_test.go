package registry

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// TestClustersWhoseSecretsAreGone checks that deleting one Secret removes its cluster, and that deleting most Secrets
// at once removes none.
func TestClustersWhoseSecretsAreGone(t *testing.T) {
	entries := []store.Cluster{{Name: "a", Origin: "Secret home/a"}, {Name: "b", Origin: "Secret home/b"},
		{Name: "c", Origin: "Secret home/c"}, {Name: "by-hand"}, {Name: "elsewhere", Origin: "Secret other/d"}}
	for name, c := range map[string]struct {
		exist, gone []string
		held        bool
	}{
		"none":                     {exist: []string{"a", "b", "c"}},
		"one":                      {exist: []string{"a", "c"}, gone: []string{"b"}},
		"most at once":             {exist: []string{"a"}, held: true},
		"all, as in an empty list": {held: true},
	} {
		entries, why := undeclaredClusters(entries, "Secret home/", func(secret string) bool {
			return slices.Contains(c.exist, strings.TrimPrefix(secret, "Secret home/"))
		})
		var gone []string
		for _, entry := range entries {
			gone = append(gone, entry.Name)
		}
		if !slices.Equal(gone, c.gone) || (why != "") != c.held {
			t.Errorf("%s: %v, %q", name, gone, why)
		}
	}
}

// TestSourceIsOpenedOnceThatIsPossible: a leader that could not open a source when its term began never read it.
func TestSourceIsOpenedOnceThatIsPossible(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, attempts := &Registry{Parts: Parts{Log: slog.New(slog.DiscardHandler)}}, 0
		d, ok := r.openDeclarationSource(t.Context(), func() (declarationSource, error) {
			attempts++
			if attempts < 3 {
				return declarationSource{}, errors.New("the cluster is not registered")
			}
			return declarationSource{originPrefix: "here"}, nil
		})
		if !ok || d.originPrefix != "here" || attempts != 3 {
			t.Errorf("%q after %d attempts, opened: %t", d.originPrefix, attempts, ok)
		}
	})
}
