package rollout

import (
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// TestJudgeBelievesThePresentOnly: a status from before the last edit, or from before the loss of the leader, must not
// end the wait.
func TestJudgeBelievesThePresentOnly(t *testing.T) {
	route := func(generation, newest int64, status, reason string) api.View {
		c := api.Condition{Type: api.ConditionProgrammed, Status: status, Reason: reason, Message: "message",
			ObservedGeneration: generation}
		return api.View{Leader: "a", Routes: []api.Route{{Cluster: "dev", Kind: "HTTPRoute", Namespace: "shop",
			Name:       "r",
			Generation: generation, Where: "r.yaml:1",
			Parents:     []api.Parent{{Parent: "shop/g", Conditions: []api.Condition{c}}},
			MemberState: api.MemberState{Newest: newest, SpecHash: "new"}}}}
	}
	with := func(v api.View, change func(*api.View)) api.View { change(&v); return v }
	withoutPods := func(v *api.View) { v.Routes[0].Failure = &api.Finding{Reason: "NoEndpoints"} }
	for name, c := range map[string]struct {
		v    api.View
		t    Target
		want Outcome
		says string
	}{
		"live": {v: route(2, 2, "True", "Programmed"), want: Reached, says: "message"},
		"no leader": {v: with(route(2, 2, "True", "Programmed"),
			func(v *api.View) { v.Leader = "" }), want: Pending, says: "no leader"},
		"a status from before the start": {v: with(route(2, 2, "True", "Programmed"),
			func(v *api.View) { v.Unheard = true }), want: Pending, says: "no proxy has connected"},
		"edited, and not compiled yet": {v: route(1, 2, "True", "Programmed"), want: Pending,
			says: "generation 2 has no status yet"},
		"different from the manifest": {v: route(2, 2, "True", "Programmed"), t: Target{Spec: "other"},
			want: Pending, says: "differs from the manifest"},
		"an older generation than asked for": {v: route(2, 2, "True", "Programmed"), t: Target{Generation: 3},
			want: Pending, says: "has generation 2"},
		"rejected by a proxy": {v: route(2, 2, "False", "Rejected"), want: Impossible,
			says: "Rejected: message"},
		"rejected, but edited since": {v: with(route(2, 2, "False", "Rejected"),
			func(v *api.View) { v.Routes[0].Unread = "not read yet" }), want: Pending, says: "not read yet"},
		"waiting for proxies": {v: route(2, 2, "False", "Pending"), want: Pending,
			says: "Pending: message"},
		"held until it works": {v: with(route(2, 2, "False", "RolledBack"), func(v *api.View) { v.Routes[0].Held = true }),
			want: Pending, says: "RolledBack: message"},
		"waiting for pods": {v: with(route(2, 2, "True", "Programmed"), withoutPods), t: Target{NeedsPods: true},
			want: Pending, says: "requests fail"},
		"scaled to zero": {v: with(route(2, 2, "True", "Programmed"), withoutPods), want: Reached, says: "requests fail"},
		"the edit was refused": {v: with(route(2, 2, "True", "Programmed"), func(v *api.View) {
			v.Problems = []api.Problem{{Cluster: "dev", File: "r.yaml", Line: 7, Object: "HTTPRoute shop/r",
				Message: "unknown field"}}
		}), want: Impossible, says: "unknown field"},
		"the file cannot be read as YAML": {v: with(route(2, 2, "True", "Programmed"), func(v *api.View) {
			v.Problems = []api.Problem{{Cluster: "dev", File: "r.yaml", Line: 7, Message: "broken YAML"}}
		}), want: Impossible, says: "broken YAML"},
		"the problem of another file": {v: with(route(2, 2, "True", "Programmed"), func(v *api.View) {
			v.Problems = []api.Problem{{Cluster: "dev", File: "s.yaml", Line: 7, Message: "broken YAML"}}
		}), want: Reached},
		"deleted from its cluster, and held": {v: with(route(2, 2, "True", "Programmed"),
			func(v *api.View) { v.Routes[0].MemberState = api.MemberState{Gone: true} }), want: Pending,
			says: "deleted from its cluster"},
		"live in one of two clusters": {v: with(route(2, 2, "True", "Programmed"), func(v *api.View) {
			v.Routes = append(v.Routes, route(2, 2, "False", "Pending").Routes...)
			v.Routes[1].Cluster = "prod"
		}), want: Pending, says: "cluster prod: Pending: message"},
		"live in two clusters": {v: with(route(2, 2, "True", "Programmed"), func(v *api.View) {
			v.Routes = append(v.Routes, route(2, 2, "True", "Programmed").Routes...)
			v.Routes[1].Cluster = "prod"
		}), want: Reached, says: "cluster dev: message; cluster prod: message"},
		"also at a Gateway of another controller": {v: with(route(2, 2, "True", "Programmed"), func(v *api.View) {
			v.Routes[0].Parents = append(v.Routes[0].Parents, api.Parent{Parent: "shop/old", Controller: "example.com/other",
				Conditions: []api.Condition{{Type: "Accepted", Status: "True", ObservedGeneration: 2}}})
		}), want: Reached},
		"never accepted": {v: with(route(2, 2, "True", "Programmed"), func(v *api.View) { v.Routes = nil }),
			want: Pending,
			says: "no such object"},
		"deletion that is held": {v: with(route(2, 2, "True", "Programmed"),
			func(v *api.View) { v.Routes[0].MemberState = api.MemberState{Gone: true} }),
			t: Target{Deleted: true}, want: Pending, says: "still served"},
		"deleted": {v: api.View{Leader: "a"}, t: Target{Deleted: true}, want: Reached},
	} {
		c.t.Kind, c.t.Namespace, c.t.Name = "HTTPRoute", "shop", "r"
		if got, why := c.t.Judge(c.v); got != c.want || !strings.Contains(why, c.says) {
			t.Errorf("%s: %v (%s), want %v (%s)", name, got, why, c.want, c.says)
		}
	}
}

func TestAnInvalidGlobalPolicyNamesTheVersionInForce(t *testing.T) {
	conditions := []api.Condition{{Type: "Accepted", Status: "False", Reason: "Invalid", Message: "a mistake"},
		{Type: "Programmed", Status: "False", Reason: "Invalid", Message: "generation 1 is enforced"}}
	for _, global := range []bool{false, true} {
		v := api.View{Leader: "a", Policies: []api.Policy{{Kind: "AccessPolicy", Global: global,
			Ancestors: []api.Parent{{Conditions: conditions}}}}}
		got, why := servedPolicies(v)[0].judge(v, Target{})
		if got != Pending || !strings.Contains(why, "a mistake") || strings.Contains(why, "generation 1") != global {
			t.Errorf("global is %t: %v, %s", global, got, why)
		}
	}
}

func TestAPolicyWithALockedUserSaysWhetherTheRestIsInEffect(t *testing.T) {
	o := served{kind: "AccessPolicy", programmed: "Programmed"}
	for status, want := range map[string]string{"True": "the rest is in effect", "False": "have yet to acknowledge"} {
		_, why := o.judgeConditions([]api.Condition{{Type: "PartiallyInvalid", Status: "True", Reason: "InvalidDataRef"},
			{Type: "Programmed", Status: status, Reason: "Pending"}})
		if !strings.Contains(why, want) || !strings.Contains(why, "InvalidDataRef") {
			t.Errorf("with Programmed %s: %s", status, why)
		}
	}
}
