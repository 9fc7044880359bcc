package distribution

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/fleet"
	"github.com/fleetgate/fleetgate/loadtest/local"
	"github.com/fleetgate/fleetgate/loadtest/study"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// blockStep compares an emergency block for the proxies of all clusters with a changed route for as many proxies of one
// Gateway, in one installation.
type blockStep struct {
	t                                  *testing.T
	clusters, proxies, routes, changes int
}

func (blockStep) Estimate() time.Duration { return time.Minute }

// spread is the median cost of a change, from the write of its manifest to the last ACK.
type spread struct {
	took, cpu time.Duration
	bytes     int // for each proxy
}

func (s blockStep) Run(ctx context.Context, b *study.Bench) (err error) {
	i, err := install(ctx, b, scale{replicas: 3, clusters: s.clusters, routes: s.routes, namespaces: s.clusters,
		settings: map[string]any{"global-policies-from": local.Cluster + "/fleetgate-system"}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, i.close()) }()
	route, err := s.measure(ctx, i, 1, resource.Route, i.change)
	if err != nil {
		return err
	}
	block, err := s.measure(ctx, i, s.clusters, resource.Extension, func() (string, func() error) {
		i.changes++
		address := fmt.Sprintf("10.%d.0.0", i.changes)
		return address, func() error {
			return i.write("block.yaml", "apiVersion: fleetgate.io/v1alpha1\nkind: AccessPolicy\n"+
				"metadata: {name: block, namespace: fleetgate-system}\n"+
				"spec: {global: {emergency: true}, addresses: {deny: ["+address+"/16]}}\n")
		}
	})
	s.t.Logf("%d clusters, %d proxies, %d routes: a route takes %v, %v of CPU and %d bytes a proxy; a block takes %v, "+
		"%v and %d bytes: %.2f times as long", s.clusters, s.proxies, s.routes, route.took, route.cpu, route.bytes,
		block.took, block.cpu, block.bytes, float64(block.took)/float64(route.took))
	if block.bytes > 1000 {
		s.t.Errorf("a block takes %d bytes for each proxy, so more than its filter is sent", block.bytes)
	}
	return err
}

// measure spreads the proxies over some clusters, and makes changes that reach them all.
func (s blockStep) measure(ctx context.Context, i *installation, clusters int, t resource.Type,
	change func() (string, func() error)) (spread, error) {
	var fleets []*fleet.Fleet
	for c := range clusters {
		f, err := i.fleetOf(ctx, local.ClusterName(c), "proxy-", (s.proxies+c)/clusters, 0, i.XDS()...)
		if err != nil {
			return spread{}, err
		}
		defer f.Close()
		fleets = append(fleets, f)
	}
	var took, cpu []time.Duration
	var last spread
	for range 1 + s.changes { // The first change creates the object, and is left out.
		text, write := change()
		var err error
		if last, err = s.once(ctx, i, fleets, t, text, write); err != nil {
			return last, err
		}
		took, cpu = append(took, last.took), append(cpu, last.cpu)
	}
	s.t.Logf("%d clusters: the first change takes %v, the slowest other one %v", clusters, took[0], slices.Max(took[1:]))
	slices.Sort(took[1:])
	slices.Sort(cpu[1:])
	return spread{took[1+s.changes/2], cpu[1+s.changes/2], last.bytes}, nil
}

func (s blockStep) once(ctx context.Context, i *installation, fleets []*fleet.Fleet, t resource.Type, text string,
	write func() error) (out spread, _ error) {
	if measuring() {
		if err := (&meter{usage: i.Usage}).settle(ctx, time.Second/3); err != nil {
			return out, err
		}
	}
	var expected []*fleet.Change
	for _, f := range fleets {
		expected, out.bytes = append(expected, f.Expect(t, text)), out.bytes-int(f.Counts().Received)
	}
	before, err := i.Usage()
	began := time.Now()
	if err := errors.Join(err, write()); err != nil {
		return out, err
	}
	for n, change := range expected {
		times, err := change.Wait(ctx)
		if err != nil {
			return out, err
		}
		out.took, out.bytes = max(out.took, times[len(times)-1].Sub(began)), out.bytes+int(fleets[n].Counts().Received)
	}
	after, err := i.Usage()
	out.cpu, out.bytes = after.CPU-before.CPU, out.bytes/s.proxies
	return out, err
}

func measuring() bool { return os.Getenv("FLEETGATE_MEASURE") == "1" }

// TestMeasureGlobalBlock fails if a proxy does not acknowledge a block, or gets routes with it.
// Its times are only logged.
func TestMeasureGlobalBlock(t *testing.T) {
	if testing.Short() {
		t.Skip("short: make lab runs it")
	}
	steps := []blockStep{{t, 2, 4, 40, 1}}
	if measuring() {
		steps = []blockStep{{t, 30, 1000, 300, 15}, {t, 30, 1000, 3000, 15}, {t, 30, 1000, 30000, 15}}
	}
	for _, step := range steps {
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
		s, err := study.Parse("test.yaml", []byte("steps:\n- block: {}"),
			study.Kinds{"block": {New: func() study.Step { return &step }}})
		if err == nil {
			_, err = study.Run(ctx, s, study.Options{})
		}
		cancel()
		if err != nil {
			t.Fatal(err)
		}
	}
}
