package registry

import (
	"bytes"
	"os"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
)

func TestInsideCluster(t *testing.T) {
	for address, want := range map[string]bool{
		"fleetgate-xds.fleetgate-system.svc:18000":                   true,
		"fleetgate-0.fleetgate.fleetgate-system.svc:17000":           true,
		"fleetgate-0.fleetgate.fleetgate-system.svc.cluster.local:1": true,
		"fleetgate.fleetgate-system.svc.clusterset.local:17000":      false,
		"203.0.113.1:17000": false, "svc.example.com:17000": false, "eu.svc.example.com:17000": false,
	} {
		if IsClusterLocal(address) != want {
			t.Errorf("%s: %v", address, !want)
		}
	}
}

// TestOffersThatAreRefused checks that the group rejects an offer with which Envoys could not reach any edge replica.
func TestOffersThatAreRefused(t *testing.T) {
	a, err := pki.NewAuthority(t.TempDir(), "proxies")
	if err != nil {
		t.Fatal(err)
	}
	authority, err := os.ReadFile(a.CertFile())
	if err != nil {
		t.Fatal(err)
	}
	good := store.Edge{XDS: "edge:18000", Certificates: "edge:18001", Authority: authority}
	if err := ValidateEdge(good); err != nil {
		t.Errorf("a good offer: %v", err)
	}
	for name, spoil := range map[string]func(*store.Edge){
		"no port":          func(e *store.Edge) { e.XDS = "edge" },
		"no certificate":   func(e *store.Edge) { e.Authority = []byte("-----BEGIN CERTIFICATE-----\n") },
		"a long authority": func(e *store.Edge) { e.Authority = bytes.Repeat(authority, 100) },
	} {
		bad := good
		spoil(&bad)
		if ValidateEdge(bad) == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
