package group

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/cluster/store"
)

func TestFlippedBits(t *testing.T) { flipBits(t, 10) }

func TestMeasureFlippedBits(t *testing.T) {
	if os.Getenv("FLEETGATE_MEASURE") == "" {
		t.Skip("set FLEETGATE_MEASURE=1, or run make measure")
	}
	flipBits(t, 600)
}

// flipBits flips 20 times n bits of a stopped replica's volume, one at a time. After each, the start must report the
// kind of error that leads to a repair, or find exactly the state of the intact volume. The offline check must agree.
func flipBits(t *testing.T, n int) {
	v := stoppedVolume(t)
	for file, share := range map[string]int{"store/store.db": 14, "group/raft/wal-meta.db": 2, "group/group.json": 1,
		"group/boots.json": 1, "group/received.json": 1, "group/incarnation": 1} {
		t.Run(filepath.Base(file), func(t *testing.T) {
			v.reset(t)
			intact, start := v.files[file], v.startGroup
			if strings.HasPrefix(file, "store") {
				start = v.startStore
			}
			want, err := start()
			if err != nil {
				t.Fatal(err)
			}
			v.reset(t)
			draw, found := bitsOf(t, filepath.Join(v.dir, file), intact), 0
			for seed := range uint64(share * n) {
				bit := draw(rand.New(rand.NewPCG(seed, 1)))
				flipped := slices.Clone(intact)
				flipped[bit/8] ^= 1 << (bit % 8)
				v.write(t, file, flipped)
				checked := v.check()
				got, err := start()
				switch {
				case isDamage(err) && isDamage(checked):
					found++
				case err != nil || checked != nil || got != want:
					t.Errorf("seed %d, bit %d: the check says %v, the start says %v, and the state is the same: %t",
						seed, bit, checked, err, got == want)
				}
				v.reset(t)
			}
			t.Logf("%d flips: %d found, %d not", share*n, found, share*n-found)
			if found < share*n/2 {
				t.Errorf("most flips must hit something that matters")
			}
		})
	}
}

func isDamage(err error) bool { return errors.Is(err, store.ErrCorrupt) || errors.Is(err, ErrDamaged) }

// savedVolume is a stopped replica, with the content of its files by their relative paths.
type savedVolume struct {
	*node
	files map[string][]byte
}

// stoppedVolume returns a member of a stopped group, whose store has values in all buckets, on pages of all kinds.
func stoppedVolume(t *testing.T) savedVolume {
	ns := nodes(t, 3)
	for _, n := range ns {
		n.cfg.SegmentSize = 64 << 10
	}
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	n := leader(t, ns...)
	n.prepare()
	for _, c := range variedCommands() {
		if _, err := n.Propose(within(t, 2*time.Minute), c); err != nil {
			t.Fatal(err)
		}
	}
	n.has("r-0")
	// The peers stay down, so that the replica has nothing to add to its state.
	for _, n := range ns {
		n.kill()
	}
	if err := writeJSON(filepath.Join(n.cfg.Dir, "received.json"), []received{{Index: 1, Term: 1}}); err != nil {
		t.Fatal(err)
	}
	return savedVolume{n, filesIn(t, n.dir)}
}

func variedCommands() []store.Command {
	all := []store.Command{
		{Replica: &store.Replica{ID: "a-1", Raft: "a:1"}},
		{Fleet: &store.Fleet{Name: "c/ns/gw", Proxies: []string{"p"}}},
		{Cluster: &store.ClusterCommand{Cluster: store.Cluster{Name: "c", UID: "1", Access: []byte("sealed")}}},
		{Identity: &store.IdentityCommand{Cluster: "c",
			Objects: []store.IdentityObservation{{Kind: "HTTPRoute", Name: "r", SpecHash: "1"}}}},
	}
	for seq := range 12 {
		put := &store.PutCommand{Proposer: "w", Shard: 1, Epoch: 1, Seq: uint64(seq + 1)}
		for i := range 20 {
			k := key(fmt.Sprint("r-", (seq*20+i)%150))
			if i%4 == 3 {
				k.Kind = "endpoints"
			}
			payload := bytes.Repeat([]byte{'a' + byte(seq)}, 10+i*i/2+i/19*seq/11*9000) // one overflows its page
			put.Ops = append(put.Ops, store.Op{Key: k, Content: &store.Content{Payload: payload}})
		}
		all = append(all, store.Command{Put: put})
	}
	return append(all, store.Command{Pin: &store.Pin{Key: key("r-0"), Hash: "h", Fleet: "c/ns/gw"}})
}

func filesIn(t *testing.T, dir string) map[string][]byte {
	files := map[string][]byte{}
	err := filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files[strings.TrimPrefix(path, dir+"/")], err = os.ReadFile(path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// write overwrites a file without truncating it first, which would make the file system flush it.
func (v savedVolume) write(t *testing.T, file string, content []byte) {
	f, err := os.OpenFile(filepath.Join(v.dir, file), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.Write(content)
	if err := errors.Join(err, f.Truncate(int64(len(content))), f.Close()); err != nil {
		t.Fatal(err)
	}
}

// reset undoes all changes of the volume.
func (v savedVolume) reset(t *testing.T) {
	now := filesIn(t, v.dir)
	for file, content := range v.files {
		if !bytes.Equal(now[file], content) {
			v.write(t, file, content)
		}
		delete(now, file)
	}
	for file := range now {
		if err := os.Remove(filepath.Join(v.dir, file)); err != nil {
			t.Fatal(err)
		}
	}
}

// check does what fleetgate store check does.
func (v savedVolume) check() error {
	s, err := CheckStore(v.cfg.StoreDir)
	if err != nil {
		return err
	}
	return CheckDirectory(v.cfg.Dir, s.Group)
}

// startStore opens the store, and describes all of its state.
func (v savedVolume) startStore() (string, error) {
	s, err := store.Open(v.cfg.StoreDir, store.Options{})
	if err != nil {
		return "", err
	}
	index, hash := s.StateHash()
	full, hashing := s.FullHash()
	config, reading := s.Config()
	state := fmt.Sprint(index, hash, full, config, s.Level(), hashing, reading)
	for i := range 150 { // unlike a scan, a search reads the keys of branch pages
		r, err := s.Get(key(fmt.Sprint("r-", i)))
		state += fmt.Sprint(r != nil, err)
	}
	return state, s.Close()
}

// startGroup starts the replica, and describes what it has read outside of the store.
func (v savedVolume) startGroup() (string, error) {
	if err := v.tryStart(); err != nil {
		return "", err
	}
	defer v.kill()
	own := v.boots.own()
	state := []any{v.ID(), v.membership(), own[:len(own)-1], v.boots.Seen, v.Group.dir.received(), v.Members(),
		lastOf(v.raft)}
	for _, key := range []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"} {
		value, err := v.wal.Get([]byte(key))
		state = append(state, value, err)
	}
	first, err := v.wal.FirstIndex()
	described, _ := json.Marshal(append(state, first, err))
	return string(described), nil
}

// bitsOf returns a function that draws a bit of a file. Of a bbolt file, nine in ten are in pages that are in use, and
// half of those in the headers of these pages and their elements.
func bitsOf(t *testing.T, file string, content []byte) func(*rand.Rand) int {
	if filepath.Ext(file) != ".db" {
		return func(r *rand.Rand) int { return r.IntN(8 * len(content)) }
	}
	size, pages := os.Getpagesize(), usedPages(t, file)
	ids := slices.Sorted(maps.Keys(pages))
	return func(r *rand.Rand) int {
		p := pages[ids[r.IntN(len(ids))]]
		if r.IntN(8) == 0 {
			p = pages[r.IntN(2)] // a meta page
		}
		used := len(bytes.TrimRight(content[p.ID*size:][:(1+p.OverflowCount)*size], "\x00"))
		switch n := r.IntN(20); {
		case n < 2:
			return r.IntN(8 * len(content))
		case n < 11 && p.Type != "meta":
			used = 16 + 16*p.Count
		}
		return 8*p.ID*size + r.IntN(8*used)
	}
}

type pageInfo struct {
	ID                   int
	Type                 string
	Count, OverflowCount int
}

func usedPages(t *testing.T, file string) map[int]pageInfo {
	db, err := bolt.Open(file, 0, &bolt.Options{ReadOnly: true, PreLoadFreelist: true})
	if err != nil {
		t.Fatal(err)
	}
	pages := map[int]pageInfo{}
	err = db.View(func(tx *bolt.Tx) error {
		for id := 0; ; id++ {
			p, err := tx.Page(id)
			if p == nil {
				return err
			}
			if p.Type != "free" {
				pages[id] = pageInfo(*p)
				id += p.OverflowCount
			}
		}
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	return pages
}
