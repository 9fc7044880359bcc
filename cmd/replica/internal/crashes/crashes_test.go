package crashes

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

func reportOf(proxy string, crashes int) xds.Report {
	c := &xds.Crashes{Total: crashes}
	for i := max(0, crashes-xds.KeptCrashes); i < crashes; i++ {
		c.Last = append(c.Last, xds.Crash{ID: fmt.Sprint(i), Time: time.Now(), Cause: "signal: aborted"})
	}
	return xds.Report{Fleet: "c/shop/gw", Proxy: proxy, Crashes: c}
}

func TestEachCrashIsRecordedOnceAndNoFleetFloodsTheHistory(t *testing.T) {
	db := replicatest.NewCommitted(t)
	db.Apply(store.Command{Level: &store.LevelCommand{Level: format.Newest}})
	var events []string
	lead := func() *termRecorder {
		return &termRecorder{seen: map[string]time.Time{}, limiters: map[string]*rate.Limiter{},
			Config: Config{Store: db.DB,
				Log: slog.New(slog.DiscardHandler), Dependents: func(record.Key) []record.Key { return nil },
				Notify: func(_ record.Key, reason, text string) { events = append(events, reason+": "+text) },
				Propose: func(_ context.Context, c store.Command) (store.Result, error) {
					db.Apply(c)
					return store.Result{}, nil
				}}}
	}
	first, second := lead(), lead()
	for i, step := range []struct {
		leader  *termRecorder
		reports []xds.Report
		want    int
	}{
		{first, []xds.Report{reportOf("a", 2)}, 2},
		{first, []xds.Report{reportOf("a", 2), reportOf("b", 1)}, 3},
		{second, []xds.Report{reportOf("a", 3), reportOf("b", 1)}, 4},
		{second, []xds.Report{reportOf("a", 100), reportOf("b", 100)}, 3 + recordBurst},
	} {
		if err := step.leader.recordNewCrashes(t.Context(), step.reports); err != nil {
			t.Fatal(err)
		}
		if past, err := readRecentHistory(db.DB, time.Time{}); err != nil || len(past.recordedIDs) != step.want ||
			len(events) != step.want {
			t.Fatalf("step %d: %d entries, %v, and the events %q", i, len(past.recordedIDs), err, events)
		}
	}
	if want := "EnvoyCrashed: Envoy of pod a crashed (signal: aborted), restart 3;"; !strings.HasPrefix(events[3], want) {
		t.Errorf("got %s", events[3])
	}
}

func TestOnlyTheChangesOfTheGatewayAreNamed(t *testing.T) {
	now := time.Now().Truncate(time.Second)
	key := func(kind record.Kind, namespace, name string) record.Key {
		return record.Key{Cluster: "c", Kind: kind, Namespace: namespace, Name: name}
	}
	ours, foreign := key(record.KindRoute, "shop", "HTTPRoute/cart"), key(record.KindPolicy, "bank", "AccessPolicy/x")
	change := func(index uint64, age time.Duration, k record.Key) store.Past {
		return store.Past{Index: index, Time: now.Add(-age).Unix(), Key: k}
	}
	p := recentHistory{changes: []store.Past{change(6, -time.Second, ours), change(5, time.Second, foreign),
		change(4, time.Second, key(record.KindRoute, "shop", "HTTPRoute/elsewhere")), change(3, 2*time.Second, ours),
		change(2, time.Minute, key(record.KindPolicy, "shop", "AccessPolicy/y")), change(1, time.Hour, ours)}}
	want := "changed just before: HTTPRoute shop/cart (index 3, 2s earlier), AccessPolicy shop/y (index 2, 1m0s earlier)"
	if got := p.describeChangesBefore(now, []record.Key{ours, foreign}); got != want {
		t.Errorf("got %s", got)
	}
}
