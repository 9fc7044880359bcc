// Package servingtest gives the tests of a replica's parts a pipeline and a registry. It is separate from package
// replicatest to avoid an import cycle: the tests of packages serving and registry import replicatest.
package servingtest

import (
	"log/slog"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Pipeline returns a running pipeline that serves the given test store. The last argument sets serving.Config.Touch,
// and may be nil.
func Pipeline(t testing.TB, c *replicatest.Store, touch func([]record.Key)) *serving.Pipeline {
	t.Helper()
	p, err := serving.New(serving.Config{Store: c.DB, Logger: slog.New(slog.DiscardHandler), Touch: touch,
		Assembly: assemble.Config{ControllerNames: []string{replicatest.Controller}}}, c.Records())
	if err != nil {
		t.Fatal(err)
	}
	p.Load()
	ctx, done := t.Context(), make(chan struct{})
	go func() { _ = p.Run(ctx); close(done) }()
	t.Cleanup(func() { <-done })
	return p
}

// Registry returns a registry with two clusters: dev is a directory, and prod has an API server that is never
// dialed.
func Registry(t testing.TB) *registry.Registry {
	t.Helper()
	r, err := registry.Open(registry.Config{Clusters: []registry.ClusterConfig{
		{Name: "dev", Dirs: []string{t.TempDir()}, StatusDir: t.TempDir()}, {Name: "prod", Kubeconfig: "file"}}},
		registry.Parts{Store: replicatest.NewCommitted(t).DB, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return r
}
