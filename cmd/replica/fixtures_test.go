package replica

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/loadtest/fixtures"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestVolumesOfReleasesOpenWhole reads what a replica and an edge replica of each release wrote on Kubernetes.
func TestVolumesOfReleasesOpenWhole(t *testing.T) {
	for _, release := range fixtures.Releases {
		t.Run(release.Name, func(t *testing.T) {
			v := openVolume(t, release.Volume(t, "replica"))
			if got := v.db.Level(); got != release.Level {
				t.Errorf("the store has level %d, want %d", got, release.Level)
			}
			v.hasReadableRecords()
			if release.Level >= format.JudgedCertificates {
				v.hasFieldsForWarnings()
			}
			v.equalsItsLog(release)
			restored := emptyStore(t)
			if err := restored.Restore(bytes.NewReader(release.Read(t, "snapshot.gz"))); err != nil {
				t.Fatal(err)
			}
			if got, want := describe(t, restored), describe(t, v.db); got != want {
				t.Errorf("the snapshot is at %s, the store at %s", got, want)
			}
			if !release.VolumesOnly {
				v.hasRegistrationAndHistory()
				edge := openVolume(t, release.Volume(t, "edge"))
				edge.hasReadableRecords()
				edge.hasTrafficAuthority()
			}
			v.joinsItsGroup()
		})
	}
}

type releasedVolume struct {
	*testing.T
	data string
	db   *store.Store
	key  *seal.Key
}

func openVolume(t *testing.T, dir string) releasedVolume {
	t.Helper()
	key, err := seal.Load(filepath.Join(dir, "keys", keyset.SealEntry))
	if err != nil {
		t.Fatal(err)
	}
	return releasedVolume{t, filepath.Join(dir, "data"), storeIn(t, filepath.Join(dir, "data", "store")), key}
}

func storeIn(t *testing.T, dir string) *store.Store {
	t.Helper()
	db, err := store.Open(dir, store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func emptyStore(t *testing.T) *store.Store { return storeIn(t, t.TempDir()) }

// describe returns the index, the level and both hashes of a store.
func describe(t *testing.T, db *store.Store) string {
	t.Helper()
	index, rolling := db.StateHash()
	full, err := db.FullHash()
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(index, " ", db.Level(), " ", rolling, " ", full)
}

func (v releasedVolume) hasReadableRecords() {
	kinds := map[record.Kind]int{}
	err := v.db.Scan(func(r *store.Record) error {
		kinds[r.Key.Kind]++
		for c := range r.Contents() {
			value, err := record.Decode(r.Key.Kind, c.Payload)
			if s, ok := value.(*record.Secret); ok && err == nil {
				var plain []byte
				plain, err = v.key.Open(s.Sealed, translate.SecretContext(r.Key))
				want := map[bool]string{false: "PRIVATE KEY", true: "alice"}[resource.IsCredentials(s.Name)]
				if !bytes.Contains(plain, []byte(want)) {
					v.Errorf("%s lacks %q", r.Key, want)
				}
			}
			if err != nil || value == nil {
				v.Errorf("%s cannot be read: %v", r.Key, err)
			}
		}
		return nil
	})
	if err != nil {
		v.Fatal(err)
	}
	for _, kind := range []record.Kind{record.KindClass, record.KindGateway, record.KindRoute, record.KindBackend,
		record.KindEndpoints, record.KindSecret} {
		if kinds[kind] == 0 {
			v.Errorf("there is no %s among %v", kind, kinds)
		}
	}
}

// hasFieldsForWarnings checks that the fields from which notices and warnings are made have kept their values.
func (v releasedVolume) hasFieldsForWarnings() {
	var service, issuers, bundle, policy bool
	err := v.db.Scan(func(r *store.Record) error {
		value, err := record.Decode(r.Key.Kind, r.Cur.Payload)
		switch x := value.(type) {
		case *record.Backend:
			service = service || x.Ignored.Affinity && x.Ignored.AppProtocol != ""
		case *record.Secret:
			issuers = issuers || len(x.Issuers) > 0
		case *record.Trust:
			bundle = bundle || x.Ignored != ""
		case *record.Policy:
			policy = policy || len(x.Trust) > 0 && x.Trust[0].Ignored != "" && x.Trust[0].Source.Name != ""
		}
		return err
	})
	if err != nil || !service || !issuers || !bundle || !policy {
		v.Errorf("found ignored fields of a Service: %t, issuers: %t, an ignored block: %t, CAs of a policy: %t: %v",
			service, issuers, bundle, policy, err)
	}
}

// equalsItsLog applies the whole log to an empty store. A release that can share a group with this one must get the
// very same state from it, or their replicas would take each other for damaged.
func (v releasedVolume) equalsItsLog(release fixtures.Release) {
	log, err := group.OpenLog(filepath.Join(v.data, "raft", "raft"), fs.New(), 16<<20, slog.New(slog.DiscardHandler))
	if err != nil {
		v.Fatal(err)
	}
	defer log.Close()
	var entries []store.Entry
	for index := uint64(1); index <= v.db.Applied(); index++ {
		var l raft.Log
		if err := log.GetLog(index, &l); err != nil {
			v.Fatalf("entry %d: %v", index, err)
		}
		switch l.Type {
		case raft.LogCommand:
			entries = append(entries, store.Entry{Index: index, Data: l.Data})
		case raft.LogConfiguration:
			entries = append(entries, store.Entry{Index: index})
		}
	}
	replayed := emptyStore(v.T)
	if _, err := replayed.Apply(entries); err != nil {
		v.Fatal(err)
	}
	if got, want := hashesOf(v.T, replayed), hashesOf(v.T, v.db); !maps.Equal(got, want) {
		v.Errorf("the log results in the records %v, the store has %v", got, want)
	}
	if got, want := describe(v.T, replayed), describe(v.T, v.db); got != want && !release.VolumesOnly {
		v.Errorf("the log results in %s, the store is at %s", got, want)
	}
}

func hashesOf(t *testing.T, db *store.Store) map[store.Key]string {
	t.Helper()
	out := map[store.Key]string{}
	if err := db.Scan(func(r *store.Record) error { out[r.Key] = r.Cur.Hash; return nil }); err != nil {
		t.Fatal(err)
	}
	return out
}

func (v releasedVolume) hasRegistrationAndHistory() {
	member, _ := v.db.Cluster("c2")
	access, err := v.key.Open(member.Access, registry.AccessContext("c2"))
	if err != nil || !bytes.Contains(access, []byte(member.Server)) || member.Edge == nil {
		v.Errorf("the registration of c2 is %+v: %v", member, err)
	}
	if len(v.db.Rollbacks()) != 1 {
		v.Errorf("the rollbacks are %v, want one", v.db.Rollbacks())
	}
	changes, _, err := admin.Inspector{Store: v.db}.History(v.Context(), api.HistoryQuery{Name: "undone"})
	if err != nil || len(changes) != 3 {
		v.Errorf("the history of a route that was created, changed and rolled back is %+v: %v", changes, err)
	}
}

func (v releasedVolume) hasTrafficAuthority() {
	if issuer, err := serving.OpenEdgeIssuer(v.data, v.key); err != nil || issuer.Authority() == nil {
		v.Errorf("there is no authority for traffic between clusters: %v", err)
	}
}

// joinsItsGroup starts Raft on the volume, which reads the remaining files. The other members are not there, and a
// network that dials nothing keeps their names from being looked up.
func (v releasedVolume) joinsItsGroup() {
	dir := v.TempDir()
	authorities, err := pki.NewAuthorities(dir)
	if err == nil {
		err = authorities.IssueReplica(dir, "fleetgate-0")
	}
	if err != nil {
		v.Fatal(err)
	}
	in := func(name string) string { return filepath.Join(dir, name) }
	certs, err := pki.Load(in("peer.crt"), in("peer.key"), in("peers-ca.crt"))
	if err != nil {
		v.Fatal(err)
	}
	g, err := group.Open(v.Context(), group.Config{Dir: filepath.Join(v.data, "raft"), Pod: "fleetgate-0",
		Advertise: "127.0.0.1:0", Certs: certs, Store: v.db, Network: alone{}, Logger: slog.New(slog.DiscardHandler),
		Fatal: func(err error) { v.Error(err) }})
	if err != nil {
		v.Fatal(err)
	}
	defer g.Close()
	if got := g.Members(); len(got) != 3 || g.Unfit() != nil {
		v.Errorf("the members are %v: %v", got, g.Unfit())
	}
}

type alone struct{}

func (alone) Listen(address string) (net.Listener, error)    { return net.Listen("tcp", address) }
func (alone) Dial(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
func (alone) LookupHost(_ context.Context, host string) ([]string, error) {
	return []string{host}, nil
}
