package converge

import (
	"slices"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/xds"
)

func TestWhoseDeletedPodIsNotServed(t *testing.T) {
	proxy := func(name string) xds.Identity {
		return xds.Identity{Cluster: "c", Namespace: "n", Gateway: "g", Proxy: name}
	}
	lives, gone, byHand := proxy("11111111-1111-4111-8111-111111111111"), proxy("22222222-2222-4222-8222-222222222222"),
		proxy("edge-1")
	var d Departed
	now := time.Now()
	if n := d.update([]xds.Identity{lives, gone, byHand}, map[string]bool{lives.Proxy: true}, now); n != 1 {
		t.Errorf("%d are gone, want one", n)
	}
	if d.Refuse(lives) != nil || d.Refuse(byHand) != nil || d.Refuse(gone) == nil || !d.Has(gone) {
		t.Errorf("not served are %v", d.detectedAt)
	}
	d.update(nil, nil, now.Add(enroll.MaxRenewal+time.Second))
	if len(d.detectedAt) > 0 {
		t.Errorf("%v are still refused, although their certificates have expired", d.detectedAt)
	}
}

// TestOneWrongPodListDisconnectsNoProxy: an API server that lost its data, or is the wrong one, returns an empty list.
// All proxies of the cluster were then rejected until their certificates expired.
func TestOneWrongPodListDisconnectsNoProxy(t *testing.T) {
	a := xds.Identity{Cluster: "c", Namespace: "n", Gateway: "g", Proxy: "11111111-1111-4111-8111-111111111111"}
	b := xds.Identity{Cluster: "c", Namespace: "n", Gateway: "g", Proxy: "22222222-2222-4222-8222-222222222222"}
	var d Departed
	now := time.Now()
	if n := d.update([]xds.Identity{a, b}, nil, now); n > 0 {
		t.Errorf("an empty list disconnected %d proxies", n)
	}
	d.update([]xds.Identity{a, b}, map[string]bool{a.Proxy: true}, now)
	if d.Refuse(b) == nil || !slices.Equal(d.clusters(), []string{"c"}) {
		t.Errorf("not served are %v", d.detectedAt)
	}
	d.update([]xds.Identity{a}, map[string]bool{a.Proxy: true, b.Proxy: true}, now)
	if err := d.Refuse(b); err != nil {
		t.Errorf("refused although its pod exists again: %v", err)
	}
}
