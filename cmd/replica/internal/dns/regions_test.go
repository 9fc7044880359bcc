// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
)

// newRegions returns a world with latency records, in which prod-a and prod-b are in Europe, and prod-c in America.
func newRegions(t *testing.T, addresses ...string) *world {
	w := newWorld(t, addresses...)
	if err := w.settings.SetWeights("route53-latency"); err != nil {
		t.Fatal(err)
	}
	for cluster, region := range map[string]string{"prod-a": "eu-west-1", "prod-b": "eu-west-1", "prod-c": "us-east-1"} {
		w.sites[cluster].regionLabel = region
	}
	return w.everywhere(www)
}

func TestRegionsChooseTheRecords(t *testing.T) {
	const addresses, names = "192.0.2.1 192.0.2.2 192.0.2.3", "a.test b.test c.test"
	const regional, weighted = "a.test*eu-west-1 c.test*us-east-1", "a.test*100 b.test*100 c.test*100"
	for _, c := range []struct {
		name, balancers string
		change          func(*world)
		want            string
		records         int
		finding         string
	}{
		{"addresses share a region's record", addresses, func(*world) {},
			"192.0.2.1*eu-west-1 192.0.2.2*eu-west-1 192.0.2.3*us-east-1", 2, ""},
		{"a region's second name waits", names, func(w *world) { w.expectCondition("prod-b", "True Standby") },
			regional, 2, ""},
		{"a partial drain", names, func(w *world) { w.drain("prod-a", 90) }, regional, 2, ""},
		{"a failover within a region, which lasts", names, func(w *world) {
			w.drain("prod-a", 100)
			w.run(endpoint.RetryInterval)
			w.drain("prod-a", 0)
			w.elect()
		}, "b.test*eu-west-1 c.test*us-east-1", 2, ""},
		{"a failover to another region", names, func(w *world) { w.sites["prod-c"].down = true },
			"a.test*eu-west-1", 1, ""},
		{"no region", names, func(w *world) { w.sites["prod-c"].regionLabel = "" }, weighted, 3,
			"has no region, so all clients are spread by weight while that Gateway is in DNS: run fleetgate cluster label " +
				"prod-c topology.kubernetes.io/region=REGION"},
		{"a region that AWS lacks", names, func(w *world) { w.sites["prod-c"].regionLabel = "us-east-9" }, weighted, 3,
			`has the region "us-east-9"`},
		{"no region at a drained cluster", names, func(w *world) {
			w.sites["prod-b"].regionLabel = ""
			w.drain("prod-b", 100)
		}, regional, 2, "prod-b/default/gw has no region"},
		{"labels without the setting", names, func(w *world) {
			w.sites["prod-c"].regionLabel, w.settings.regional = "elsewhere", false
			w.elect()
		}, weighted, 3, ""},
		{"a name of AWS beside another", "a.elb.amazonaws.com b.test c.test", func(*world) {},
			"a.elb.amazonaws.com*eu-west-1*false c.test*us-east-1", 2, ""},
		{"only names of AWS", "a.elb.amazonaws.com b.test c.elb.amazonaws.com", func(*world) {},
			"a.elb.amazonaws.com*eu-west-1 c.elb.amazonaws.com*us-east-1", 2, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newRegions(t, strings.Fields(c.balancers)...)
			c.change(w)
			w.expect(www, c.want)
			if got := w.stored[endpoint.Name(www)].Records; len(got) != c.records {
				t.Errorf("the records are %+v, want %d", got, c.records)
			}
			found := slices.DeleteFunc(slices.Clone(w.Findings()), func(f api.Finding) bool { return f.Reason != "NoRegion" })
			if len(found) != min(len(c.finding), 1) || len(found) > 0 && !strings.Contains(found[0].Message, c.finding) {
				t.Errorf("the findings are %+v, want %q", found, c.finding)
			}
		})
	}
}

func TestNameServersAreSearchedForAbsentTargetsUntilTheyAgree(t *testing.T) {
	w := newRegions(t, "a.test", "b.test", "c.test")
	w.foreign = map[string][]string{www: {"c.test"}}
	w.sites["prod-c"].addresses = []string{"d.test"}
	h := w.table.hosts[endpoint.Name(www)]
	h.zone.confirmed = []string{"a.test", "c.test"}
	w.run(endpoint.RetryInterval)
	if got := w.table.absentTargets(h); !slices.Equal(got, []string{"b.test", "c.test"}) {
		t.Errorf("after a change: %v", got)
	}
	w.foreign = nil
	w.markRead(www)
	w.run(maxAskAgain)
	if got := w.table.absentTargets(h); got != nil {
		t.Errorf("at rest: %v", got)
	}
}
