package replica

import (
	"log/slog"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
)

// newRegistry returns a registry with two clusters: dev is a directory, and prod has an API server that is never
// dialed.
func newRegistry(t testing.TB) *registry.Registry {
	t.Helper()
	r, err := registry.Open(registry.Config{Clusters: []registry.ClusterConfig{
		{Name: "dev", Dirs: []string{t.TempDir()}, StatusDir: t.TempDir()}, {Name: "prod", Kubeconfig: "file"}}},
		registry.Parts{Store: replicatest.NewCommitted(t).DB, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return r
}
