// SPDX-License-Identifier: Apache-2.0

package rootcause

import (
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/translate/record"
)

func finding(kind, name, reason, code string, cause record.Cause) Finding {
	return Finding{Object{"east", kind, "shop", name}, reason, code, cause}
}

func causeAt(kind, name, part string) record.Cause {
	return record.Cause{Kind: kind, Namespace: "shop", Name: name, Part: part}
}

// withEffects appends the names of its effects to the name of a finding's subject.
func withEffects(f Finding, effects []Finding, _ string) Finding {
	for _, e := range effects {
		f.Subject.Name += " " + e.Subject.Name
	}
	return f
}

func TestFold(t *testing.T) {
	noPort := func(route, port string) Finding {
		return finding("HTTPRoute", route, "BackendNotFound", record.CodeReferentInvalid, causeAt("Service", "web", port))
	}
	byGlobal := func(route string) Finding {
		return finding("HTTPRoute", route, "InvalidParameters", record.CodeAddressesUnknown,
			causeAt("AccessPolicy", "all", ""))
	}
	policy := finding("AccessPolicy", "login", "Invalid", "", record.Cause{})
	closed := finding("Gateway", "edge", "InvalidPolicy", record.CodePolicyInvalid, causeAt("AccessPolicy", "login", ""))
	behind := finding("HTTPRoute", "a", "PolicyNotEnforced", record.CodeListenerClosed, causeAt("Gateway", "edge", "http"))
	stray := finding("HTTPRoute", "a", "InvalidPolicy", record.CodeSectionNotFound, causeAt("AccessPolicy", "login", ""))
	section := finding("AccessPolicy", "login", "TargetNotFound", record.CodeSectionNotFound, record.Cause{})
	elsewhere, older := noPort("b", "80"), finding("HTTPRoute", "a", "BackendNotFound", "", record.Cause{})
	elsewhere.Subject.Cluster = "west"
	for name, c := range map[string]struct {
		all  []Finding
		want []string // the name of each subject that stays, followed by the names of its effects
	}{
		"one cause":                {[]Finding{noPort("b", "80"), noPort("a", "80")}, []string{"a b"}},
		"two ports":                {[]Finding{noPort("a", "80"), noPort("b", "81")}, []string{"a", "b"}},
		"two clusters":             {[]Finding{noPort("a", "80"), elsewhere}, []string{"a", "b"}},
		"no causes below level 10": {[]Finding{older, older}, []string{"a", "a"}},
		"a closed Gateway":         {[]Finding{behind, closed, policy}, []string{"login edge"}},
		"a cause that is unlisted": {[]Finding{behind}, []string{"a"}},
		"a missing section":        {[]Finding{stray, policy, section}, []string{"login", "login a"}},
		"an unlisted section":      {[]Finding{stray, policy}, []string{"a", "login"}},
		"a global policy":          {[]Finding{byGlobal("a"), byGlobal("b")}, []string{"a b"}},
	} {
		var got []string
		for _, f := range Fold(c.all, func(f Finding) Finding { return f }, withEffects) {
			got = append(got, f.Subject.Name)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
	if byGlobal("a").Rank() > 0 || finding("Gateway", "edge", "InvalidParameters", "", record.Cause{}).Rank() <= 0 {
		t.Error("invalid parameters must rank as grave only where requests fail because of them")
	}
}

func TestWithheldPortsFailRequests(t *testing.T) {
	rank := finding("Gateway", "edge", "InvalidParameters", record.CodePortsWithheld, record.Cause{}).Rank()
	if rank > 0 {
		t.Errorf("the rank is %d", rank)
	}
}
