// SPDX-License-Identifier: Apache-2.0

package serving

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// outage is a replica whose only shard has another owner. The committed pod is 10.0.0.1.
type outage struct {
	t      *testing.T
	c      *replicatest.Store
	p      *Pipeline
	all    *StandIns
	key    store.Key
	deaf   bool
	answer *ownerAnswer // nil = the owner is down
	serves chan func([]shard.EndpointUpdate, bool)
	serve  func([]shard.EndpointUpdate, bool) // of the newest stand-in
}

func newOutage(t *testing.T) *outage {
	o := &outage{t: t, c: replicatest.NewCommitted(t), serves: make(chan func([]shard.EndpointUpdate, bool), 1)}
	o.c.Apply(store.Command{Level: &store.LevelCommand{Level: format.Newest}})
	o.p = newPipeline(t, o.c)
	o.commit("10.0.0.1")
	records, err := o.c.DB.List(record.KindEndpoints, "")
	if err != nil || len(records) != 1 {
		t.Fatal(records, err)
	}
	o.key = records[0].Key
	o.p.confirmState.callOwner = func(context.Context, string, []byte) ([]byte, error) {
		if o.answer == nil {
			return nil, errors.New("no answer")
		}
		_, o.answer.Shards = o.c.DB.Table()
		return json.Marshal(o.answer)
	}
	o.all = &StandIns{Pipeline: o.p, Hears: func(string) bool { return !o.deaf }}
	t.Cleanup(o.all.running.Wait)
	return o
}

func podAt(address string) string {
	return replicatest.GatewayWith("8080") + strings.ReplaceAll(replicatest.OneBackend, "10.0.0.1", address)
}

func (o *outage) commit(address string) {
	o.c.Put(podAt(address))
	take(o.t, o.p)
}

func slicesAt(revision uint64) record.Marks {
	return record.Marks{"EndpointSlice": {Revision: revision}}
}

func (o *outage) update(address string, revision uint64) []shard.EndpointUpdate {
	put := replicatest.Compile(o.t, translate.Config{Cluster: replicatest.Cluster}, podAt(address))[o.key]
	return []shard.EndpointUpdate{{Key: o.key, Epoch: 1, Seq: revision, After: o.c.Seq, Payload: put.Payload,
		Marks: slicesAt(revision)}}
}

func (o *outage) compile(ctx context.Context, _ store.Shard, _ map[store.Key][]byte,
	serve func([]shard.EndpointUpdate, bool)) {
	o.serves <- serve
	<-ctx.Done()
}

// lose lets the owner and the leader fail, and the stand-in find a pod.
func (o *outage) lose(address string, revision uint64) {
	o.answer = nil
	o.all.update(o.t.Context(), true, o.compile)
	o.serve = <-o.serves
	o.serve(o.update(address, revision), true)
}

// ask delivers the answer of an owner that has read the cluster up to a revision, and checks whether the stand-in
// continues.
func (o *outage) ask(revision uint64, goesOn bool, ahead ...shard.EndpointUpdate) {
	o.t.Helper()
	o.answer = &ownerAnswer{Updates: ahead, Marks: map[string]record.Marks{replicatest.Cluster: slicesAt(revision)}}
	got := o.all.update(o.t.Context(), false, o.compile)
	if got != goesOn || o.all.Needs(replicatest.Cluster) != goesOn {
		o.t.Errorf("the stand-in goes on: %t, want %t", got, goesOn)
	}
}

// age moves the last change of the stand-in, and the return of the owner, into the past.
func (o *outage) age(d time.Duration) {
	a := o.p.uncommitted[o.key]
	a.arrivedAt, a.standIn.orphanedAt = a.arrivedAt.Add(-d), a.standIn.orphanedAt.Add(-d)
	o.p.uncommitted[o.key] = a
}

// TestStandInTakesNoEndpointsBack: in each case, the stand-in has found the pod 10.0.0.5 at revision 5.
func TestStandInTakesNoEndpointsBack(t *testing.T) {
	for name, c := range map[string]struct {
		play func(*outage)
		want string
	}{
		"the log brings an older pod":        {func(o *outage) { o.commit("10.0.0.2") }, "10.0.0.5"},
		"a late message brings an older pod": {func(o *outage) { o.p.TakeUncommitted(o.update("10.0.0.2", 2)) }, "10.0.0.5"},
		"the owner's copy is older": {func(o *outage) {
			o.age(time.Hour)
			o.ask(2, true, o.update("10.0.0.2", 2)...)
		}, "10.0.0.5"},
		"an owner wakes up, and has not compiled an old change": {func(o *outage) {
			o.age(time.Hour)
			o.all.update(o.t.Context(), true, o.compile)
			o.ask(5, true)
		}, "10.0.0.5"},
		"the owner has the same pod by chance, and an older one is on its way": {func(o *outage) {
			o.commit("10.0.0.5")
			o.ask(2, true)
			o.commit("10.0.0.3")
		}, "10.0.0.5"},
		"the stand-in goes on after the owner has caught up": {func(o *outage) {
			o.commit("10.0.0.5")
			o.ask(5, false)
			o.commit("10.0.0.7")
			o.serve(o.update("10.0.0.6", 6), true)
		}, "10.0.0.7"},
		"an owner with other endpoints never wins": {func(o *outage) {
			o.age(handBackAfter)
			o.ask(6, false, o.update("10.0.0.6", 6)...)
		}, "10.0.0.6"},
		"a log with other endpoints never wins": {func(o *outage) {
			o.commit("10.0.0.6")
			o.age(handBackAfter)
			o.ask(6, false)
		}, "10.0.0.6"},
		"a stand-in that has lost its cluster hides an owner's pods": {func(o *outage) {
			o.deaf = true
			o.all.update(o.t.Context(), true, o.compile)
			o.p.TakeUncommitted(o.update("10.0.0.6", 6))
		}, "10.0.0.6"},
		"the second loss of the owner has no stand-in": {func(o *outage) {
			o.ask(5, false, o.update("10.0.0.5", 5)...)
			o.lose("10.0.0.6", 6)
		}, "10.0.0.6"},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOutage(t)
			o.lose("10.0.0.5", 5)
			c.play(o)
			r := replicatest.Asks(t, o.p.server, resource.Endpoints, record.ClusterName(o.key))()
			if len(r.Resources) != 1 || !strings.Contains(string(r.Resources[0].Resource.Value), c.want) {
				t.Errorf("served %v, want %s", r.Resources, c.want)
			}
		})
	}
}

// After a partition, a message from the new owner may arrive that is older than the former owner's endpoints.
func TestANewOwnerTakesNoEndpointsBack(t *testing.T) {
	for revision, want := range map[uint64]string{2: "10.0.0.5", 5: "10.0.0.9", 6: "10.0.0.9"} {
		o := newOutage(t)
		o.p.TakeUncommitted(o.update("10.0.0.5", 5))
		late := o.update("10.0.0.9", revision)
		late[0].Epoch++
		o.p.TakeUncommitted(late)
		r := replicatest.Asks(t, o.p.server, resource.Endpoints, record.ClusterName(o.key))()
		if len(r.Resources) != 1 || !strings.Contains(string(r.Resources[0].Resource.Value), want) {
			t.Errorf("revision %d: served %v, want %s", revision, r.Resources, want)
		}
		if told := o.p.sentByOwner(o.key); told.Epoch != late[0].Epoch {
			t.Errorf("revision %d: the new owner would tell other replicas of %v", revision, told)
		}
	}
}

// The probe of a new owner can succeed while its watch of endpoints lags.
func TestTheAnswerOfANewOwnerTakesNoEndpointsBack(t *testing.T) {
	for name, c := range map[string]struct {
		revision uint64
		after    time.Duration
		stays    bool
	}{"behind": {2, time.Second, true}, "level": {5, time.Second, false}, "behind for good": {2, time.Minute, false}} {
		o := newOutage(t)
		o.p.TakeUncommitted(o.update("10.0.0.5", 5))
		owner, _ := o.p.shardOf(o.key)
		owner.Epoch++
		answer := ownerAnswer{Marks: map[string]record.Marks{replicatest.Cluster: slicesAt(c.revision)}}
		confirmed := confirmationsByCluster{replicatest.Cluster: {{Shard: owner, asOf: time.Now().Add(c.after)}}}
		if stays := o.p.dropNewerThan(answer, confirmed, o.p.copyUncommitted())[o.key]; stays != c.stays {
			t.Errorf("%s: the former owner's endpoints stay: %t, want %t", name, stays, c.stays)
		}
	}
}

// idleGroup commits nothing, and has a leader unless lost is set.
type idleGroup struct {
	lost  atomic.Pointer[time.Time]
	waits atomic.Bool
}

func (g *idleGroup) Members() []group.Member { return []group.Member{{}, {Waits: g.waits.Load()}} }

func (g *idleGroup) Confirmed() (uint64, time.Time) {
	if at := g.lost.Load(); at != nil {
		return 1, *at
	}
	return 1, time.Now()
}

func TestStandInStartsIfTheLeaderCannotCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, g := newOutage(t), &idleGroup{}
		o.all.Group = g
		go o.all.Run(t.Context(), o.compile)
		for waits := range 2 {
			g.waits.Store(waits == 1)
			time.Sleep(2*standInAfter + time.Second)
			if len(o.serves) != waits {
				t.Errorf("with %d waiting entries, %d stand-ins have started", waits, len(o.serves))
			}
		}
	})
}

// An owner that has read a change may not have compiled it yet.
func TestStandInWaitsForTheOwnersCompiler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t)
		o.lose("10.0.0.5", 5)
		time.Sleep(handBackAfter / 2)
		o.ask(5, true)
		o.ask(5, false, o.update("10.0.0.5", 5)...)
	})
}

// A proxy that comes from a lost replica need not wait for the lost owner, if the stand-in still hears its cluster.
func TestStandInConfirmsEndpoints(t *testing.T) {
	o := newOutage(t)
	o.lose("10.0.0.5", 5)
	_, shards := o.c.DB.Table()
	begin := time.Now()
	for heard, want := range map[time.Duration]int{time.Hour: 1, -time.Hour: 0} {
		o.p.confirmState.lastContact = func(context.Context, string) time.Time { return begin.Add(heard) }
		if got := o.p.followedAsOf(shards, begin); len(got) != want {
			t.Errorf("last contact at %v: %d shards are confirmed, want %d", heard, len(got), want)
		}
	}
}

// In a large group, a replica must begin to read the cluster of its proxies.
func TestStandInNeedsOnlyTheClustersOfProxies(t *testing.T) {
	o := newOutage(t)
	o.deaf = true
	o.all.update(t.Context(), true, o.compile)
	if o.all.Needs(replicatest.Cluster) {
		t.Error("a cluster without proxies is needed")
	}
	replicatest.WatchListeners(t, o.p.server)()
	o.all.update(t.Context(), true, o.compile)
	if !o.all.Needs(replicatest.Cluster) {
		t.Error("the cluster of a proxy is not needed")
	}
}

func TestElectionNeedsNoStandIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, g := newOutage(t), &idleGroup{}
		var asked atomic.Int64
		o.all.Group = g
		o.p.confirmState.callOwner = func(context.Context, string, []byte) ([]byte, error) {
			asked.Add(1)
			return nil, errors.New("no answer")
		}

		go o.all.Run(t.Context(), o.compile)
		time.Sleep(time.Minute)
		g.lost.Store(new(time.Now()))
		time.Sleep(3 * time.Second)
		g.lost.Store(nil)
		time.Sleep(time.Minute)
		if asked.Load() > 0 {
			t.Error("an election made the replica ask the owners")
		}
		g.lost.Store(new(time.Now()))
		time.Sleep(standInAfter + 1100*time.Millisecond)
		if len(o.serves) == 0 {
			t.Error("nothing stands in without a leader")
		}
	})
}

// A replica can own a shard for which it still stands in. If its answer lacked its update, other replicas would assume
// that the log is current.
func TestAnOwnerThatStandsInTellsWhatItHasSent(t *testing.T) {
	o := newOutage(t)
	o.lose("10.0.0.5", 5)
	o.p.TakeUncommitted(o.update("10.0.0.6", 6))
	o.serve(o.update("10.0.0.6", 6), true)
	told := func() int {
		_, shards := o.c.DB.Table()
		text, err := o.p.AnswerAsOwner(shards, 0)
		var answer ownerAnswer
		if err := errors.Join(err, json.Unmarshal(text, &answer)); err != nil {
			t.Fatal(err)
		}
		return len(answer.Updates)
	}
	if n := told(); n != 1 {
		t.Errorf("the answer has %d updates, want 1", n)
	}
	o.commit("10.0.0.7")
	if n := told(); n != 0 {
		t.Errorf("after a later commit, the answer has %d updates", n)
	}
}
