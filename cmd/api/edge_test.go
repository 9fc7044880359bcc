// SPDX-License-Identifier: Apache-2.0

package api

import (
	"strings"
	"testing"
)

func TestAMemberThatNeedsTheHomeClusterIsOnlyANotice(t *testing.T) {
	for want, r := range map[string]Registration{
		"":                                       {},
		"cluster add CONTEXT --name east --edge": {NeedsHome: true},
		"cluster edge east | kubectl":            {NeedsHome: true, Origin: "Secret east"},
	} {
		s := Summarize(View{Leader: "a", Clusters: []MemberCluster{{Name: "east", Configured: true, Registration: &r}}})
		if got := strings.Join(s.Notices, "\n"); !s.Healthy || !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%+v: findings %q, notices %q", r, s.Findings, got)
		}
	}
}

func TestAnEdgeReplicaNamesTheAddressesOfALostHomeCluster(t *testing.T) {
	for _, e := range []EdgeReplica{{}, {HomeAddresses: []string{"192.0.2.1"}},
		{Connected: true, HomeAddresses: []string{"192.0.2.1"}}} {
		got := strings.Join(Summarize(View{Edge: &e}).Notices, "\n")
		if want := !e.Connected && e.HomeAddresses != nil; (got != "") != want || strings.Contains(got, "192.0.2.1") != want {
			t.Errorf("%+v: %q", e, got)
		}
	}
}
