package edge

import (
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestEdgeReplicaGetsNoRecordAboveItsLevel: neither the new version of such a record is served there, nor the old one.
func TestEdgeReplicaGetsNoRecordAboveItsLevel(t *testing.T) {
	h := newHome(t, "group")
	h.feed.needs = func(r *store.Record) int {
		if strings.Contains(string(r.Cur.Payload), "login") {
			return format.Newest + 1
		}
		return format.Oldest
	}
	h.add("east")
	a, b := key("east", record.KindRoute, "a"), key("east", record.KindRoute, "b")
	h.put("east", set(a, "open"), set(b, "open"))
	dir := t.TempDir()
	f, stop := h.follow(dir, "east")
	has(t, f, "east/route/a=open", "east/route/b=open")
	if got, want := h.feed.Replicas(), []Replica{{"east", "edge-0", format.Newest}}; !slices.Equal(got, want) {
		t.Errorf("the feed reports %v, want %v", got, want)
	}
	h.put("east", set(a, "login"))
	has(t, f, "east/route/b=open")
	stop()

	h.put("east", set(a, "open again"), set(b, "login")) // while the edge replica is away
	f, stop = h.follow(dir, "east")
	defer stop()
	has(t, f, "east/route/a=open again")
}
