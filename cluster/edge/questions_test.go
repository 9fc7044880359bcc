package edge

import (
	"bytes"
	"testing"
)

func TestOnlyTheEdgeReplicasOfAFleetsClusterAreAsked(t *testing.T) {
	h := newHome(t, "group")
	h.add("east")
	h.add("west")
	for _, cluster := range []string{"east", "east", "west"} {
		f, stop := h.follow(t.TempDir(), cluster)
		defer stop()
		caughtUp(t, f)
	}
	for fleet, want := range map[string]string{"east/a/gw": "in east,in east", "west/a/gw": "in west", "x/a/gw": ""} {
		if got := bytes.Join(h.feed.AskAgents(t.Context(), fleet, []byte("in ")), []byte(",")); string(got) != want {
			t.Errorf("the agents of %s answer %q, want %q", fleet, got, want)
		}
	}
}
