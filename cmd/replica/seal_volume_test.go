package replica

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A replica that cannot open its secrets has either an old volume, which is replaced, or a wrong key, which must not
// cost it its volume.
func TestVolumeFromBeforeARotationIsReplaced(t *testing.T) {
	shared := t.TempDir()
	authorities, err := pki.NewAuthorities(shared)
	if err != nil {
		t.Fatal(err)
	}
	current, dropped, address := seal.Generate(), seal.Generate(), freeport.Address(t)
	prepare := func(pod, own string, key []byte) *replica {
		dir := t.TempDir()
		in := func(name string) string { return filepath.Join(dir, name) }
		replicatest.WriteFile(t, in(keyset.SealEntry), string(key))
		r := newReplica(Config{DataDir: in("data"), Pod: pod, Advertise: own, Peers: []string{own, address},
			SealKeyFile: in(keyset.SealEntry), PeerCert: in("peer.crt"), PeerKey: in("peer.key"),
			PeerCA: filepath.Join(shared, "peers-ca.crt"), ProxyCert: in("xds.crt"),
			ProxyKey: in("xds.key"), ProxyCA: filepath.Join(shared, "proxies-ca.crt")}, slog.New(slog.DiscardHandler))
		if err := errors.Join(authorities.IssueReplica(dir, pod), r.loadCertificates()); err != nil {
			t.Fatal(err)
		}
		return r
	}
	leadAlone(t, prepare("r-0", address, current))
	for name, c := range map[string]struct {
		key  []byte
		kept int
	}{"the group's key": {current, 0}, "a wrong key": {seal.Generate(), 1}} {
		r := prepare("r-1", freeport.Address(t), c.key)
		writeSealedStore(t, filepath.Join(r.cfg.DataDir, "store"), dropped)
		records, err := r.openStore(t.Context())
		for starts := 1; err == nil && len(records) > c.kept && starts < 30; starts++ { // a busy leader answers late
			_ = r.db.Close()
			records, err = r.openStore(t.Context())
		}
		if err != nil || len(records) != c.kept {
			t.Fatalf("with %s: %d records, %v", name, len(records), err)
		}
		_ = r.db.Close()
	}
}

// leadAlone makes a replica the leader of a new group.
func leadAlone(t *testing.T, r *replica) {
	if _, err := r.openStore(t.Context()); err != nil {
		t.Fatal(err)
	}
	g, err := group.Open(t.Context(), r.groupConfig())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = g.Close(), r.db.Close() })
	for g.Ready() != nil || r.db.ClusterID() == "" {
		time.Sleep(10 * time.Millisecond)
	}
}

// writeSealedStore writes a store with one secret.
func writeSealedStore(t *testing.T, dir string, keyFile []byte) {
	key, err := seal.Parse(keyFile)
	if err != nil {
		t.Fatal(err)
	}
	k := record.Key{Cluster: replicatest.Cluster, Namespace: "default", Kind: record.KindSecret, Name: "cert"}
	sealed, err := key.Seal([]byte("key"), translate.SecretContext(k))
	if err := errors.Join(err, os.MkdirAll(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	db := storeIn(t, dir)
	secret := &store.Record{Key: k, Cur: *replicatest.EncodeContent(t, record.Secret{Name: "cert", Sealed: sealed})}
	err = db.ApplyCopy(store.Copy{Group: "g", Index: 1, Cluster: k.Cluster,
		Changes: []store.Change{{Key: k, Record: secret}}})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
}
