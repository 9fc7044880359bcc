// Package replicatest gives tests a store with compiled records, and fake proxies that subscribe to xDS resources.
package replicatest

import (
	"path/filepath"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/member/directory"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Cluster is the member cluster of the tests.
const Cluster = "dev"

// Controller is the GatewayClass controller name of the tests.
const Controller = "fleetgate.io/gatewayclass-controller"

// Store is a test store. Its methods commit records as the owner of all shards would.
type Store struct {
	t   testing.TB
	DB  *store.Store
	Seq uint64 // sequence number of the owner's last proposal
}

// NewCommitted returns an empty store whose only shard covers Cluster.
func NewCommitted(t testing.TB) *Store {
	t.Helper()
	db, err := store.Open(filepath.Join(t.TempDir(), "store"), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	c := &Store{t: t, DB: db}
	c.Apply(store.Command{Table: &store.TableCommand{Shards: []store.Shard{{ID: 1, Cluster: Cluster, Owner: "owner",
		Epoch: 1}}}})
	return c
}

// Apply commits a command, which must succeed.
func (c *Store) Apply(cmd store.Command) {
	c.t.Helper()
	data, err := store.EncodeCommand(cmd)
	if err != nil {
		c.t.Fatal(err)
	}
	res, err := c.DB.Apply([]store.Entry{{Index: c.DB.Applied() + 1, Data: data}})
	if err != nil || res[0].Code != "" {
		c.t.Fatalf("%+v: %v", res, err)
	}
}

// Compile compiles manifests into records. It acts as a compiler that owns all namespaces and has the controller name
// Controller.
func Compile(t testing.TB, config translate.Config, manifests string) map[record.Key]translate.Put {
	t.Helper()
	objects, problems := directory.Decode(map[string][]byte{"in.yaml": []byte(manifests)})
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	events := make([]event.Event, len(objects))
	for i, o := range objects {
		events[i] = event.Of(o)
	}
	config.ControllerNames, config.Owns = []string{Controller}, func(string) bool { return true }
	compiler := translate.New(config)
	compiler.Apply(events)
	referenced := map[record.Key]bool{}
	for _, p := range compiler.Records() {
		for _, k := range p.Refs {
			referenced[k] = true
		}
	}
	compiler.UpdateReferenced(referenced)
	return compiler.Records()
}

// Put commits the records compiled from manifests, and deletes all other records.
func (c *Store) Put(manifests string) {
	c.t.Helper()
	records := Compile(c.t, translate.Config{Cluster: Cluster}, manifests)
	put := &store.PutCommand{}
	for k, p := range records {
		put.Ops = append(put.Ops, store.Op{Key: k, Content: new(p.Content())})
	}
	if err := c.DB.Scan(func(r *store.Record) error {
		if _, there := records[r.Key]; !there {
			put.Ops = append(put.Ops, store.Op{Key: r.Key})
		}
		return nil
	}); err != nil {
		c.t.Fatal(err)
	}
	c.Propose(put.Ops...)
}

// Propose commits operations as the owner's proposal.
func (c *Store) Propose(ops ...store.Op) {
	c.t.Helper()
	c.Seq++
	c.Apply(store.Command{Put: &store.PutCommand{Proposer: "owner", Shard: 1, Epoch: 1, Seq: c.Seq, Ops: ops}})
}

// FinishSweep commits the proposal with which the shard's owner reports that it has compiled every object of the shard
// once. The test cluster has only one shard, so its configuration then counts as complete.
func (c *Store) FinishSweep() {
	c.t.Helper()
	c.Seq++
	c.Apply(store.Command{Put: &store.PutCommand{Proposer: "owner", Shard: 1, Epoch: 1, Seq: c.Seq, Swept: true}})
}

// Records returns all records, in the form in which a store delivers them when it is opened.
func (c *Store) Records() (all []*store.Record) {
	c.t.Helper()
	if err := c.DB.Scan(func(r *store.Record) error { all = append(all, r); return nil }); err != nil {
		c.t.Fatal(err)
	}
	return all
}

// EncodeContent encodes v as the content of a record.
func EncodeContent(t testing.TB, v any) *store.Content {
	t.Helper()
	b, err := record.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return &store.Content{Payload: b}
}
