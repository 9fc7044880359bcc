package serving

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestLogReplacesEndpointsSentAhead: updates of endpoints may be lost, duplicated or late. In the end a replica serves
// the endpoints that were committed last.
func TestLogReplacesEndpointsSentAhead(t *testing.T) {
	type of struct {
		t   *testing.T
		c   *replicatest.Store
		p   *Pipeline
		op  store.Op
		seq uint64

		unheard time.Duration
	}
	change := func(o *of, content string) store.Op {
		o.t.Helper()
		e := record.Endpoints{}
		if err := record.Unmarshal(o.op.Content.Payload, &e); err != nil {
			o.t.Fatal(err)
		}
		e.Bytes = []byte(content)
		b, err := record.Marshal(e)
		if err != nil {
			o.t.Fatal(err)
		}
		return store.Op{Key: o.op.Key, Content: &store.Content{Payload: b}}
	}
	say := func(o *of, content string) shard.EndpointUpdate {
		o.seq++
		return shard.EndpointUpdate{Key: o.op.Key, Epoch: 1, Seq: o.seq, After: o.c.Seq,
			Payload: change(o, content).Content.Payload}
	}
	commit := func(o *of, op store.Op) {
		o.c.Propose(op)
		take(o.t, o.p)
	}
	handOver := func(o *of) {
		version, _ := o.c.DB.Table()
		o.c.Apply(store.Command{Table: &store.TableCommand{Expect: version,
			Shards: []store.Shard{{ID: 1, Cluster: replicatest.Cluster, Owner: "next", Epoch: 2}}}})
		take(o.t, o.p)
		o.c.Apply(store.Command{Put: &store.PutCommand{Proposer: "next", Shard: 1, Epoch: 2, Seq: 1,
			Ops: []store.Op{change(o, "of the new owner")}}})
		take(o.t, o.p)
	}
	confirm := func(o *of, pending ...shard.EndpointUpdate) {
		_, shards := o.c.DB.Table()
		o.p.confirmState.callOwner = func(context.Context, string, []byte) ([]byte, error) {
			return json.Marshal(ownerAnswer{Shards: shards, Index: o.c.DB.Applied(), Updates: pending,
				Unheard: map[string]time.Duration{replicatest.Cluster: o.unheard}})
		}
		if got := o.p.askOwners(o.t.Context(), shards); len(got) != 1 {
			o.t.Fatalf("confirmed: %v", got)
		}
	}
	cases := []struct {
		name string
		play func(o *of)
		want string
	}{
		{"what is ahead waits for the log", func(o *of) {
			o.p.TakeUncommitted([]shard.EndpointUpdate{say(o, "x")})
		}, "x"},
		{"what was on its way through the log puts older endpoints back", func(o *of) {
			o.c.Seq++
			a := say(o, "x")
			o.c.Seq--
			o.p.TakeUncommitted([]shard.EndpointUpdate{a})
			commit(o, change(o, "older"))
		}, "x"},
		{"after a lost message older endpoints stay", func(o *of) {
			o.p.TakeUncommitted([]shard.EndpointUpdate{say(o, "x")})
			say(o, "y")
			commit(o, change(o, "y"))
		}, "y"},
		{"after a lost message that took a change back the change stays", func(o *of) {
			o.p.TakeUncommitted([]shard.EndpointUpdate{say(o, "x")})
			commit(o, o.op)
		}, "before"},
		{"endpoints that cannot be read take the place of what is ahead", func(o *of) {
			o.c.Seq++
			a, unreadable := say(o, "x"), say(o, "y")
			o.c.Seq--
			unreadable.Payload = []byte{0xff}
			o.p.TakeUncommitted([]shard.EndpointUpdate{a})
			o.p.TakeUncommitted([]shard.EndpointUpdate{unreadable})
			commit(o, change(o, "older"))
		}, "x"},
		{"a message that comes late brings older endpoints back", func(o *of) {
			x := say(o, "x")
			o.p.TakeUncommitted([]shard.EndpointUpdate{x})
			commit(o, change(o, "x"))
			commit(o, change(o, "y"))
			o.p.TakeUncommitted([]shard.EndpointUpdate{x})
		}, "y"},
		{"after a snapshot older endpoints stay", func(o *of) {
			o.p.TakeUncommitted([]shard.EndpointUpdate{say(o, "x")})
			o.c.Propose(change(o, "y"))
			<-o.p.events
			if err := o.p.serveEvents(store.Event{Reset: true}); err != nil {
				o.t.Fatal(err)
			}
			confirm(o)
		}, "y"},
		{"a snapshot brings older endpoints back", func(o *of) {
			o.p.TakeUncommitted([]shard.EndpointUpdate{say(o, "x")})
			if err := o.p.serveEvents(store.Event{Reset: true}); err != nil {
				o.t.Fatal(err)
			}
		}, "x"},
		{"a new owner brings older endpoints back", func(o *of) {
			o.p.TakeUncommitted([]shard.EndpointUpdate{say(o, "x")})
			handOver(o)
		}, "x"},
		{"what a former owner sent stays for ever", func(o *of) {
			o.p.TakeUncommitted([]shard.EndpointUpdate{say(o, "x")})
			handOver(o)
			confirm(o)
		}, "of the new owner"},
		{"a new owner that has lost its cluster confirms older endpoints", func(o *of) {
			o.p.TakeUncommitted([]shard.EndpointUpdate{say(o, "x")})
			handOver(o)
			o.unheard = time.Hour
			confirm(o)
			older := say(o, "older")
			older.Epoch, older.After = 2, 1
			confirm(o, older)
		}, "x"},
		{"an answer confirms what a former owner has sent during the call", func(o *of) {
			late := say(o, "x")
			o.p.confirmState.callOwner = func(context.Context, string, []byte) ([]byte, error) {
				o.p.TakeUncommitted([]shard.EndpointUpdate{late})
				handOver(o)
				_, shards := o.c.DB.Table()
				return json.Marshal(ownerAnswer{Shards: shards, Index: o.c.DB.Applied()})
			}
			got, err := o.p.askOwner(o.t.Context(), "next", []string{replicatest.Cluster})
			if own := got[replicatest.Cluster]; err != nil || len(own) != 1 || !own[0].asOf.IsZero() {
				o.t.Errorf("confirmed: %v, %v; want a shard that is not current", got, err)
			}
			confirm(o)
		}, "of the new owner"},
		{"an owner's answer drops what it has not committed yet", func(o *of) {
			confirm(o, say(o, "x"))
		}, "x"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			o := &of{t: t, c: replicatest.NewCommitted(t)}
			o.p = newPipeline(t, o.c)
			o.c.Put(replicatest.GatewayWith("8080") + replicatest.OneBackend)
			take(t, o.p)
			all, err := o.c.DB.List(record.KindEndpoints, "")
			if err != nil || len(all) != 1 {
				t.Fatalf("%d records of endpoints, %v", len(all), err)
			}
			o.op = store.Op{Key: all[0].Key, Content: &all[0].Cur}
			commit(o, change(o, "before"))
			o.op = change(o, "before")
			c.play(o)
			var e record.Endpoints
			if err := record.Unmarshal(o.op.Content.Payload, &e); err != nil {
				t.Fatal(err)
			}
			r := replicatest.Asks(t, o.p.server, resource.Endpoints, e.Name)()
			if len(r.Resources) != 1 || r.Resources[0].Version != record.Hash([]byte(c.want)) {
				t.Errorf("served: %v, want version %s", r, record.Hash([]byte(c.want)))
			}
		})
	}
}
