// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"fmt"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/hostview"
)

func TestAHostnameIsDescribed(t *testing.T) {
	a := newAudience(t, 1)
	expect := func(want string) {
		t.Helper()
		d := a.Describe(www)
		got := fmt.Sprint(d.State, " ", d.Targets, " ", d.Answer.Targets)
		if age := a.now.Sub(d.Answer.Time); age < 0 || age > time.Minute {
			t.Errorf("the answer is %v old", age)
		}
		for _, f := range d.Findings {
			got += " " + f.Reason
		}
		for _, cluster := range someClusters {
			p := a.Placements(www)[cluster+"/default/gw"]
			got += fmt.Sprint(", ", p.InDNS, " ", p.Reason, " ", p.Addresses)
		}
		if got != want || a.Hostnames()[www] != (len(d.Findings) > 0) {
			t.Errorf("got  %s\nwant %s\nhostnames: %v", got, want, a.Hostnames())
		}
	}
	a.apply("prod-b", withPaths(noPods, running))
	a.drain("prod-c", 100)
	a.run(time.Minute)
	expect("Published [192.0.2.1] [192.0.2.1] LeftOut, true Published [{192.0.2.1 true Alive false}], " +
		"false Failing [{192.0.2.2 false Unprobed false}], false Drained [{192.0.2.3 false Unprobed false}]")
	a.foreign = map[string][]string{www: {"198.51.100.1"}}
	a.apply("prod-b", healthyApp)
	a.run(2 * zoneTimeout)
	expect("NotInZone [192.0.2.1 192.0.2.2] [198.51.100.1] NotInZone, true NotInZone [{192.0.2.1 false Alive false}], " +
		"true NotInZone [{192.0.2.2 false Alive false}], false Drained [{192.0.2.3 false Unprobed false}]")
	a.elect()
	if got := a.Describe(www).State + a.Describe("example.org").State; got != hostview.Unknown+hostview.Unmanaged {
		t.Errorf("a new leader says %s", got)
	}
}

func TestRefusalsAreThoseOfTheCondition(t *testing.T) {
	w := newWorld(t, ipA, ipB).everywhere(www, "shop.example.com")
	w.expectCondition("prod-b", "False NotAllowed")
	for cluster, want := range map[string]string{"prod-a": "", "prod-b": "NotAllowed"} {
		if got, message := w.Refusal(routeKey(cluster, "web")); got != want {
			t.Errorf("the route of %s is refused with %q (%s), want %q", cluster, got, message, want)
		}
	}
}
