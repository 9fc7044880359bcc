package local

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
)

// TestGroup kills one of three replicas and restarts it. The others stay ready.
func TestGroup(t *testing.T) {
	dir := t.TempDir()
	program, err := build.Command(t.Context(), "fleetgate", dir)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	g, err := Start(ctx, Config{Program: program, Replicas: 3, Manifests: []string{filepath.Join(dir, "manifests")},
		State: filepath.Join(dir, "state")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := g.Stop(); err != nil {
			t.Error(err)
		}
	}()
	before, err := g.Usage()
	if err != nil || before.CPU <= 0 || before.Memory < 1<<20 {
		t.Fatalf("used %+v, %v", before, err)
	}
	r := g.Replicas[1]
	r.Kill()
	if _, err := r.Usage(); err == nil {
		t.Error("a dead replica still uses something")
	}
	if err := r.Start(); err != nil {
		t.Fatal(err)
	}
	for _, r := range g.Replicas {
		if err := r.Ready(ctx); err != nil {
			t.Error(err)
		}
	}
}
