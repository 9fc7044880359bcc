package group

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft-wal/metadb"
	bolt "go.etcd.io/bbolt"
)

// overwrite replaces text in a file without replacing the file.
func overwrite(t *testing.T, file, old, with string) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil || !bytes.Contains(b, []byte(old)) {
		t.Fatalf("%s lacks %q: %v", file, old, err)
	}
	savedVolume{node: &node{}}.write(t, file, bytes.ReplaceAll(b, []byte(old), []byte(with)))
}

// groupWithRecord returns three ready replicas that have the record "precious".
func groupWithRecord(t *testing.T) []*node {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	ns[0].prepare()
	ns[0].mustWrite("precious", 1)
	for _, n := range ns {
		n.has("precious")
	}
	return ns
}

func awaitRepair(t *testing.T, ns []*node, bad *node, old string) {
	t.Helper()
	restarted(t, ns, "three ready replicas, one with another disk", func() bool {
		return ready(ns...)() && bad.id != old
	})
	for _, n := range ns {
		if !n.has("precious") {
			t.Errorf("%s lacks the record", n.id)
		}
	}
}

func TestDamageOfARunningReplicaIsRepaired(t *testing.T) {
	for file, change := range map[string][2]string{
		"store/store.db":         {"bytes of precious", "bytes of preciouS"},
		"group/raft/wal-meta.db": {"CurrentTerm", "CurrentTerM"},
		"group/group.json":       {"joined", "Joined"},
	} {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			ns := groupWithRecord(t)
			bad := followers(ns, leader(t, ns...))[0]
			old := bad.id
			overwrite(t, filepath.Join(bad.dir, file), change[0], change[1])
			if !strings.HasPrefix(file, "store/") {
				awaitRepair(t, ns, bad, old)
				return
			}
			before := bad.Group
			restarted(t, ns, "a restart", func() bool { return bad.Group != before && ready(ns...)() })
			if !bad.has("precious") {
				t.Error("the record is lost")
			}
		})
	}
}

// The record is lost while a release without inventories runs, so the store is consistent and its state hash is right.
func TestLossUnderAnEarlierReleaseIsRepairedByTheMajority(t *testing.T) {
	t.Parallel()
	ns := groupWithRecord(t)
	bad, old := ns[0], ns[0].id
	bad.kill()
	db, err := bolt.Open(filepath.Join(bad.cfg.StoreDir, "store.db"), 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		c := tx.Bucket([]byte("records")).Cursor()
		c.First()
		return c.Delete()
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	bad.start()
	awaitRepair(t, ns, bad, old)
}

func TestVoteOfAnEarlierReleaseIsNoDamage(t *testing.T) {
	n := nodes(t, 1)[0]
	n.start()
	leader(t, n)
	n.kill()
	var earlier metadb.BoltMetaDB
	_, err := earlier.Load(filepath.Join(n.cfg.Dir, "raft"))
	if err := errors.Join(err, earlier.SetStable([]byte("LastVoteCand"), []byte("x")), earlier.Close()); err != nil {
		t.Fatal(err)
	}
	n.start()
	leader(t, n)
}

func TestOnlyReplicaSaysWhatToDoAboutDamage(t *testing.T) {
	t.Parallel()
	n := nodes(t, 1)[0]
	n.start()
	leader(t, n).prepare()
	n.mustWrite("precious", 1)
	overwrite(t, filepath.Join(n.cfg.StoreDir, "store.db"), "bytes of precious", "bytes of preciouS")
	if _, err := n.store.Get(key("precious")); err == nil {
		t.Fatal("the record is intact")
	}
	eventually(t, "a remedy", func() bool {
		err := n.Irreparable()
		return err != nil && strings.Contains(err.Error(), "fleetgate restore")
	})
}
