package shard

import (
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
)

func TestOnlyASessionThatLacksAChangeLags(t *testing.T) {
	type history func(second uint64) record.Mark
	steady := func(revision, sum uint64) history {
		return func(uint64) record.Mark { return record.Mark{Revision: revision, Sum: sum} }
	}
	late := func(by uint64) history {
		return func(second uint64) record.Mark {
			return record.Mark{Revision: 100 + second - by, Sum: 100 + second - by}
		}
	}
	for name, c := range map[string]struct {
		own, other history
		lags       bool
	}{
		"a later list of the same objects": {steady(1, 7), steady(9, 7), false},
		"a later list of others":           {steady(1, 7), steady(9, 8), true},
		"both are late":                    {late(20), late(20), false},
		"always a little later":            {late(3), late(0), false},
		"always much later":                {late(7), late(0), true},
		"the other holds deletions":        {steady(1, 7), steady(9, 0), false},
		"the other finds a restored etcd": {steady(1, 7), func(second uint64) record.Mark {
			return []record.Mark{{Revision: 9, Sum: 8}, {Revision: 1, Sum: 7}}[min(second/2, 1)]
		}, false},
	} {
		var l lags
		var worse unreadClusters
		now, lagged := time.Now(), false
		live := map[string]Heartbeat{}
		for second := range uint64(30) {
			for session, at := range map[string]history{"a@1": c.own, "b@1": c.other} {
				live[session] = Heartbeat{Session: session, Reads: []string{"c"}, Report: &Report{},
					Marks: map[string]record.Marks{"c": {"Service": at(second)}}}
				l.take(live[session])
			}
			now = now.Add(time.Second)
			unread := worse.update(live, l.update(live, now), now)
			problems := l.explain(live["a@1"], now).Report.Problems
			said := len(problems) > 0 && strings.Contains(problems[0].Object, "Service")
			if said != unread["a@1"]["c"] || unread["b@1"]["c"] {
				t.Fatalf("%s: %v are worse, and the problems are %v", name, unread, problems)
			}
			lagged = lagged || unread["a@1"]["c"]
		}
		if lagged != c.lags {
			t.Errorf("%s: it lags: %t, want %t", name, lagged, c.lags)
		}
	}
}
