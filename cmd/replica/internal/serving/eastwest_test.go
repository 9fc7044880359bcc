package serving

import (
	"bytes"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// newIssuer returns the issuer of an edge replica with a data directory or, without one, of a replica of the group.
func newIssuer(t *testing.T, dataDir string, key byte) (i *Issuer) {
	t.Helper()
	k, err := seal.New(bytes.Repeat([]byte{key}, seal.KeySize))
	if err != nil {
		t.Fatal(err)
	}
	if dataDir == "" {
		i, err = NewIssuer(k)
	} else {
		i, err = OpenEdgeIssuer(dataDir, k)
	}
	if err != nil {
		t.Fatal(err)
	}
	return i
}

// versionOf returns the version of a fleet's certificate, "" = there is none.
func versionOf(i *Issuer) string {
	r, err := i.issue(resource.Resource{Name: "c/ns/gw/identity", Issue: resource.Identity})
	if err != nil {
		return ""
	}
	return r.Version
}

// TestTrafficCertificatesAreReplaced: all replicas of a group give a fleet's certificate the same version, until its
// period ends.
func TestTrafficCertificatesAreReplaced(t *testing.T) {
	one := newIssuer(t, "", 1)
	two := newIssuer(t, "", 1)
	now := time.Unix(0, 0).Add(100 * trafficCertRenewalPeriod)
	one.now, two.now = func() time.Time { return now },
		func() time.Time { return now.Add(trafficCertRenewalPeriod - time.Second) }
	first := versionOf(one)
	if first == "" || versionOf(two) != first {
		t.Errorf("versions %q and %q in one period", first, versionOf(two))
	}
	now = now.Add(trafficCertRenewalPeriod)
	if versionOf(one) == first {
		t.Error("the version is the same in the next period, so that no proxy gets the new certificate")
	}
}

// TestEdgeReplicaKeepsItsAuthority: an edge replica issues certificates for traffic between clusters as soon as the
// group has sent it an authority, and even after a restart without the group.
func TestEdgeReplicaKeepsItsAuthority(t *testing.T) {
	group := newIssuer(t, "", 1)
	delegated, err := group.authority.Load().Delegate("c.clusters.fleetgate")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	before := newIssuer(t, dir, 2)
	edge := &Pipeline{issuer: before}
	if got := versionOf(before); got != "" {
		t.Errorf("a certificate without an authority: %s", got)
	}
	if err := edge.StoreAuthority(delegated); err != nil {
		t.Fatal(err)
	}
	after := newIssuer(t, dir, 2)
	if want := versionOf(group); versionOf(before) != want || versionOf(after) != want {
		t.Errorf("versions %q and %q after a restart, want %q", versionOf(before), versionOf(after), want)
	}
}
