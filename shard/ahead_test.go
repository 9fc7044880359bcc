package shard

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// gated is a log that answers only when the test lets it.
type gated struct{ asked, answer chan store.Command }

func (g gated) Propose(ctx context.Context, cmd store.Command) (store.Result, error) {
	g.asked <- cmd
	select {
	case <-g.answer:
		return store.Result{}, nil
	case <-ctx.Done():
		return store.Result{}, ctx.Err()
	}
}

func endpointsOp(content string) store.Op {
	return store.Op{Key: store.Key{Cluster: "c", Namespace: "n", Kind: record.KindEndpoints, Name: "s"},
		Content: &store.Content{Payload: []byte(content)}}
}

// TestEndpointsAreSentAheadOfTheLog: each change is sent at once, even while a proposal is in flight. Until the log has
// committed it, it is sent again every second. The log receives the newest content, once a second.
func TestEndpointsAreSentAheadOfTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var updates []string
		o := newFastPath()
		o.send = func(all []EndpointUpdate) {
			for _, a := range all {
				updates = append(updates, string(a.Payload))
				if a.Seq != uint64(len(updates)) {
					t.Errorf("%s has seq %d", a.Payload, a.Seq)
				}
			}
		}
		log := gated{make(chan store.Command, 10), make(chan store.Command)}
		c := &Controller{fastPath: o, propose: log, pending: newPending(), log: slog.New(slog.DiscardHandler)}
		there := func(store.Key) bool { return true }
		change := func(content string) {
			c.add(endpointsOp(content))
			c.fastPath.publish(time.Now(), c.pending, there)
		}
		change("1")
		ops := c.batch(time.Now()).ops
		sent := c.send(t.Context(), proposal{ops: ops})
		<-log.asked
		change("2")
		change("2b")
		log.answer <- store.Command{}
		if res := <-sent.result; res.err != nil {
			t.Fatal(res.err)
		}
		c.done(sent.ops)
		if got := c.batch(time.Now()).ops; len(got) != 0 {
			t.Errorf("the log gets %d operations within the second", len(got))
		}
		wait := c.fastPath.next(time.Now(), c.pending)
		if wait <= 0 || wait > time.Second {
			t.Fatalf("the next thing to do is in %v", wait)
		}
		time.Sleep(wait)
		c.fastPath.publish(time.Now(), c.pending, there)
		if got := c.batch(time.Now()).ops; len(got) != 1 || string(got[0].Content.Payload) != "2b" {
			t.Errorf("after a second the log gets %v", got)
		}
		if want := []string{"1", "2", "2b", "2b"}; len(updates) != len(want) || updates[2] != "2b" || updates[3] != "2b" {
			t.Errorf("sent %v, want %v", updates, want)
		}
	})
}

// TestNewEndpointsWaitForTheLog: endpoints that no proxy uses yet are not sent ahead. Once the log has committed them,
// newer ones are, even if they had changed before that.
func TestNewEndpointsWaitForTheLog(t *testing.T) {
	var sent []string
	c := &Controller{fastPath: newFastPath(), pending: newPending()}
	c.fastPath.send = func(all []EndpointUpdate) { sent = append(sent, string(all[0].Payload)) }
	known := false
	publish := func() { c.fastPath.publish(time.Now(), c.pending, func(store.Key) bool { return known }) }
	first := endpointsOp("1")
	c.add(first)
	publish()
	c.add(endpointsOp("2"))
	publish()
	if len(sent) > 0 {
		t.Errorf("sent before the log has the record: %v", sent)
	}
	known = true
	c.done([]store.Op{first})
	publish()
	if len(sent) != 1 || sent[0] != "2" {
		t.Errorf("sent after the log has the record: %v, want 2", sent)
	}
}

// TestSweepReplacesEndpointsSentAhead: if other endpoints were sent ahead, the sweep proposes the current ones even if
// the store already has them: only the log reaches all replicas.
func TestSweepReplacesEndpointsSentAhead(t *testing.T) {
	s := newSingle(t)
	shard := store.Shard{ID: 1, Cluster: "c", Owner: "a@1", Epoch: 1}
	if res, err := s.Propose(t.Context(), store.Command{Version: 1,
		Table: &store.TableCommand{Shards: []store.Shard{shard}}}); err != nil || res.Code != "" {
		t.Fatalf("%v: %+v", err, res)
	}
	compiler := translate.New(translate.Config{Cluster: "c", ControllerNames: []string{"ours"},
		Owns: func(string) bool { return true }})
	key := record.Key{Cluster: "c", Namespace: "n", Kind: record.KindEndpoints, Name: "s/80/auto"}
	compiler.Apply(backend("10.0.0.1"))
	compiler.UpdateReferenced(map[record.Key]bool{key: true})
	c := &Controller{shard: shard, db: s.db, compiler: compiler, pending: newPending(),
		fastPath: newFastPath(), log: slog.New(slog.DiscardHandler)}
	sweep := func() store.Op {
		t.Helper()
		if err := c.sweep(); err != nil {
			t.Fatal(err)
		}
		return c.pending.ops[key]
	}
	op := sweep()
	if res, err := s.Propose(t.Context(), store.Command{Version: 1, Put: &store.PutCommand{Proposer: "a@1", Shard: 1,
		Epoch: 1, Seq: 1, Ops: []store.Op{op}}}); err != nil || res.Code != "" {
		t.Fatalf("%v: %+v", err, res)
	}
	if again := sweep(); again.Content != nil {
		t.Errorf("what the store has is proposed again: %+v", again)
	}
	c.fastPath.sent[key] = endpointsOp("something else").Content
	if again := sweep(); again.Content == nil || string(again.Content.Payload) != string(op.Content.Payload) {
		t.Errorf("something else runs ahead for ever: %+v is proposed", again)
	}
}
