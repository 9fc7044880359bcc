package keys

import (
	"crypto/x509"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// orPanic returns a result that a test cannot do without.
func orPanic[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func ringOf(lines ...[]byte) *seal.Key { return orPanic(seal.Parse(slices.Concat(lines...))) }

func TestRotationWaitsForTheUpgrade(t *testing.T) {
	db := replicatest.NewCommitted(t).DB
	r := NewRotator(&Keyring{Parts: Parts{Store: db}}, nil, nil)
	if err := r.beginRotation(t.Context(), api.RotateKeyRequest{Name: "seal"}); err == nil ||
		!strings.Contains(err.Error(), "fleetgate upgrade finish") {
		t.Errorf("at level %d: %v", db.Level(), err)
	}
}

// TestResealing: credentials and both contents of a secret become what a replica with only the new key would write.
// Until then, a key file without the old key is refused.
func TestResealing(t *testing.T) {
	a, b := seal.Generate(), seal.Generate()
	k := record.Key{Cluster: replicatest.Cluster, Namespace: "default", Kind: record.KindSecret, Name: "cert"}
	compiled := func(ring *seal.Key, plain string) *store.Content {
		return replicatest.EncodeContent(t, record.Secret{Name: "cert", Hosts: []string{"a.example"},
			Version: ring.Version([]byte(plain)),
			Sealed:  orPanic(ring.Seal([]byte(plain), translate.SecretContext(k)))})
	}
	c := replicatest.NewCommitted(t)
	c.Apply(store.Command{Level: &store.LevelCommand{Level: format.Newest}})
	c.Propose(store.Op{Key: k, Content: compiled(ringOf(a), "earlier")})
	c.Propose(store.Op{Key: k, Content: compiled(ringOf(b), "newest")})
	c.Apply(store.Command{Cluster: &store.ClusterCommand{Cluster: store.Cluster{Name: "far", UID: "u",
		Access: orPanic(ringOf(a).Seal([]byte("{}"), registry.AccessContext("far")))}}})
	r := &Keyring{Parts: Parts{Store: c.DB}, cfg: &Config{}, Key: ringOf(b, a)}
	if err := r.checkRingDecryptsStore(ringOf(b)); err == nil || !strings.Contains(err.Error(), ringOf(a).Fingerprint()) {
		t.Errorf("the old key is dropped too early: %v", err)
	}
	for _, command := range orPanic(r.computeResealedValues(r.Key)).commands() {
		c.Apply(command)
	}
	if err := r.checkRingDecryptsStore(ringOf(b)); err != nil {
		t.Error(err)
	}
	r.Key = ringOf(b)
	if _, err := registry.UnsealAccess(r.Key, c.DB.Clusters()[0]); err != nil {
		t.Error(err)
	}
	if got := orPanic(c.DB.Get(k)); !slices.Equal(got.Cur.Payload, compiled(r.Key, "newest").Payload) ||
		!slices.Equal(got.Prev.Payload, compiled(r.Key, "earlier").Payload) {
		t.Error("the secret differs from what a compiler makes of it")
	}
}

// TestTrafficAuthorityFollowsTheRing: in each step, Envoys of edge replicas accept those of the step before and after.
func TestTrafficAuthorityFollowsTheRing(t *testing.T) {
	a, b := seal.Generate(), seal.Generate()
	var steps []*pki.Traffic
	for _, ring := range []*seal.Key{ringOf(a), ringOf(a, b), ringOf(b, a), ringOf(b)} {
		steps = append(steps, orPanic(pki.OpenTraffic(orPanic(orPanic(serving.TrafficAuthority(ring)).Delegate("c")))))
	}
	accepts := func(reader, writer int) bool {
		chain, _, err := steps[writer].Issue("spiffe://c/gw", time.Now().Add(time.Hour))
		o := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
		o.Roots.AppendCertsFromPEM(steps[reader].Root())
		o.Intermediates.AppendCertsFromPEM(chain)
		_, err = orPanic(pki.ParseCertificates(orPanic(chain, err)))[0].Verify(o)
		return err == nil
	}
	for i := range 3 {
		if !accepts(i, i+1) || !accepts(i+1, i) || steps[i].ID() == steps[i+1].ID() {
			t.Errorf("steps %d and %d do not work together, or have the same version", i, i+1)
		}
	}
	if accepts(3, 0) {
		t.Error("the old authority is still accepted")
	}
}

// TestNewAuthoritySignsOnlyForThoseWhoTrustIt follows a pod's certificate through the phase reissue.
func TestNewAuthoritySignsOnlyForThoseWhoTrustIt(t *testing.T) {
	c, secret := newHome(t)
	set := orPanic(orPanic(keyset.Parse(secret)).Begin(keyset.Proxies, time.Now()))
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := c.writeKeyFiles(set.Entries); err != nil {
		t.Fatal(err)
	}
	if got := orPanic(Read(c.Dir)); got.Version != set.Version {
		t.Errorf("a restarted container has %+v, want %+v", got.State, set.State)
	}
	bundle := orPanic(pki.ParseCertificates(set.ProxyBundle()))
	old, next := pki.Fingerprint(bundle[0]), pki.Fingerprint(bundle[1])
	for _, trusted := range [][]string{nil, {old}, {old, next}} {
		dir := t.TempDir()
		if _, _, err := orPanic(c.ProxyAuthority(trusted)).Issue(dir, "p", nil, nil, true,
			false); err != nil {
			t.Fatal(err)
		}
		leaf := orPanic(pki.ParseCertificates(orPanic(os.ReadFile(filepath.Join(dir, "p.crt")))))[0]
		isNew := leaf.CheckSignatureFrom(bundle[1]) == nil
		if isNew != slices.Contains(trusted, next) || pki.Superseded(leaf, bundle) == isNew ||
			pki.Superseded(leaf, bundle[:1]) {
			t.Errorf("it trusts %v: signed by the new authority %v, to be renewed %v", trusted, isNew,
				pki.Superseded(leaf, bundle))
		}
	}
}

func TestEdgeReplicaSpeaksOnlyForItsOwnProxies(t *testing.T) {
	survey := keyset.Survey{Edges: map[string]map[string]keyset.Report{}}
	addEdgeReports(survey, map[string]map[string]json.RawMessage{"far": {
		"e": json.RawMessage(`{"Proxies":[{"Fleet":"home/ns/gw","ID":"p"},{"Fleet":"far/ns/gw","ID":"q"}]}`)}})
	if got := survey.Edges["far"]["e"].Proxies; len(got) != 1 || got[0].ID != "q" {
		t.Errorf("%+v", got)
	}
}
