package dev

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

func testView(t *testing.T, programmed, message string) api.View {
	t.Helper()
	return api.View{Leader: "replica-1", Clusters: []api.MemberCluster{{Name: "dev", Configured: true, Synced: true}},
		Replicas: []api.Replica{{ID: "replica-1", Role: "Leader", Live: true}},
		Gateways: []api.Gateway{{Cluster: "dev", Namespace: "default", Name: "g", Class: "envoy",
			Addresses: []string{"127.0.0.1"}, Programmed: programmed, Message: message}}}
}

func TestPlainScreenPrintsOnceThenChanges(t *testing.T) {
	var out bytes.Buffer
	s := newScreen(&out)
	s.now, s.fixed = func() time.Time { return time.Unix(0, 0).UTC() }, []string{"Try next:"}
	s.show(testView(t, "False", "1 of 2 proxies"))
	first := out.String()
	if !strings.Contains(first, "g      envoy   127.0.0.1   False") || !strings.Contains(first, "Try next:") {
		t.Errorf("first block:\n%s", first)
	}
	out.Reset()
	s.show(testView(t, "False", "1 of 2 proxies"))
	s.show(testView(t, "True", "2 of 2 proxies"))
	gone := testView(t, "", "")
	gone.Gateways, gone.Leader = nil, ""
	s.show(gone)
	want := "00:00:00  gateway default/g: programmed True: 2 of 2 proxies\n00:00:00  leader: <none>\n00:00:00  " +
		"gateway default/g: gone\n" +
		"00:00:00  the group has no leader: changes are not accepted\n"
	if d := cmp.Diff(want, out.String()); d != "" {
		t.Error(d)
	}
}

func TestLiveScreenRedrawsInPlace(t *testing.T) {
	var out bytes.Buffer
	s := &screen{out: &out, now: func() time.Time { return time.Unix(0, 0).UTC() }, live: true, width: 60}
	s.show(testView(t, "False", "1 of 2 proxies"))
	lines := strings.Count(out.String(), "\n")
	out.Reset()
	s.show(testView(t, "False", "1 of 2 proxies"))
	if out.Len() != 0 {
		t.Errorf("redrawn although nothing changed: %q", out.String())
	}
	s.show(testView(t, "True", "2 of 2 proxies"))
	text, inPlace := strings.CutPrefix(out.String(), fmt.Sprintf("\x1b[%dA\x1b[J", lines))
	if !inPlace {
		t.Errorf("not redrawn in place: %q", out.String())
	}
	for line := range strings.Lines(text) {
		if len(strings.TrimSpace(line)) > 60 {
			t.Errorf("a line that wraps: %q", line)
		}
	}
}

func TestAGatewayWithEffectsHasOnlyItsOwnLine(t *testing.T) {
	missing := []api.Condition{{Type: "ResolvedRefs", Status: "False", Reason: "BackendNotFound", Message: "it is gone",
		Code: record.CodeReferentNotFound, Cause: record.Cause{Kind: "Service", Namespace: "shop", Name: "auth"}}}
	old := api.View{Leader: "any"}
	v := old
	v.Gateways = []api.Gateway{{Namespace: "shop", Name: "edge", Programmed: "True", Conditions: missing}}
	v.Routes = []api.Route{{Kind: "HTTPRoute", Namespace: "shop", Name: "a", Parents: []api.Parent{{Conditions: missing}}}}
	if all := api.Summarize(v).Findings; !strings.Contains(strings.Join(all, "\n"), "HTTPRoute shop/a") {
		t.Fatalf("no finding names the route: %q", all)
	}
	if got := newFindings(old, v); len(got) > 0 {
		t.Errorf("got %q", got)
	}
}
