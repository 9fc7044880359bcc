package group

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
)

// A backup is refused while any replica has state. After all disks are lost, the group continues above its index,
// at its format level.
func TestRestore(t *testing.T) {
	ns := nodes(t, 3)
	marker := FileMarker(filepath.Join(t.TempDir(), "marker"))
	first := ns[0]
	for _, n := range ns {
		n.cfg.Marker, n.cfg.Supports = marker, format.Oldest
		if n.cfg.Advertise < first.cfg.Advertise {
			first = n
		}
	}
	others := followers(ns, first)
	startAll(t, ns)
	leader(t, ns...).prepare()
	first.mustWrite("kept", 1)
	eventually(t, "a group of three with an ID", func() bool {
		return first.has("kept") && len(voters(first)) == 3 && first.store.ClusterID() != ""
	})
	group := first.ClusterID()
	if err := CheckRestore(t.Context(), first.cfg); !errors.Is(err, ErrHasState) {
		t.Fatalf("a running group: got %v, want ErrHasState", err)
	}
	first.close()
	saved, err := CheckStore(first.cfg.StoreDir)
	backup, readErr := os.ReadFile(filepath.Join(first.cfg.StoreDir, store.FileName))
	if err := errors.Join(err, readErr, CheckDirectory(first.cfg.Dir, group)); err != nil {
		t.Fatal(err)
	}
	if err := CheckDirectory(first.cfg.Dir, "another"); !errors.Is(err, ErrDamaged) {
		t.Errorf("the store of another group: got %v, want ErrDamaged", err)
	}
	for _, name := range []string{membershipFile, "raft/wal-meta.db"} {
		file := filepath.Join(first.cfg.Dir, name)
		hidden, checked, back := os.Rename(file, file+"~"), CheckDirectory(first.cfg.Dir, group), os.Rename(file+"~", file)
		if err := errors.Join(hidden, back); err != nil || !errors.Is(checked, ErrDamaged) {
			t.Errorf("without %s: got %v, want ErrDamaged (%v)", name, checked, err)
		}
	}
	restore := func() error {
		return errors.Join(RequestRestore(first.cfg.StoreDir, bytes.NewReader(backup)), Restore(t.Context(), first.cfg))
	}

	for _, n := range others {
		n.close()
	}
	if err := restore(); !errors.Is(err, ErrHasState) {
		t.Fatalf("this replica has state: got %v, want ErrHasState", err)
	}
	first.wipe()
	others[0].start()
	eventually(t, "a refusal because another replica has state", func() bool {
		first.wipe()
		return errors.Is(restore(), ErrHasState)
	})
	if err := Restore(t.Context(), first.cfg); err != nil {
		t.Fatalf("the refused request was not dropped: %v", err)
	}

	others[0].close()
	for _, n := range ns {
		n.wipe()
		n.cfg.Supports = format.Newest
	}
	startAll(t, []*node{first, others[0]})
	for n, want := range map[*node]string{first: "do not answer", others[0]: "only the first replica"} {
		if err := CheckRestore(t.Context(), n.cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	others[1].start()
	eventually(t, "a new installation", func() bool { return CheckRestore(t.Context(), first.cfg) == nil })
	first.close()
	if err := restore(); err != nil {
		t.Fatal(err)
	}
	first.start()
	eventually(t, "three voters", func() bool { return len(voters(first)) == 3 })
	first.close() // the others continue without it
	res, err := leader(t, others...).Propose(t.Context(), store.Command{Fleet: &store.Fleet{Name: "f"}})
	if err != nil || res.Index <= saved.Index {
		t.Errorf("a new entry has index %d, the backup %d: %v", res.Index, saved.Index, err)
	}
	first.start()
	for _, n := range ns {
		if !n.has("kept") || n.ClusterID() != group || n.store.Level() != format.Oldest {
			t.Errorf("%s lacks the record, or has group %s at level %d", n.id, n.ClusterID(), n.store.Level())
		}
	}
}
