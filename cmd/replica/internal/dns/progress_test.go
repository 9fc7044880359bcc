// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"testing"
	"time"
)

func TestTheLastAddressOfAFamilyIsNamed(t *testing.T) {
	w := newWorld(t, ipA+" 2001:db8::1", ipB).everywhere(www)
	if a, b := w.Progress("prod-a"), w.Progress("prod-b"); len(a.HostsWithoutFallback) != 1 ||
		len(b.HostsWithoutFallback) != 0 {
		t.Errorf("%+v, %+v", a, b)
	}
}

func TestADrainWaitsOnlyForItsOwnRecords(t *testing.T) {
	w := newWorld(t, ipA, ipB).everywhere(www)
	w.drain("prod-b", 100)
	w.expect(www, ipA)
	w.elect()
	w.everywhere(www, "new.example.com").expect("new.example.com", ipA)
	if got := w.Progress("prod-b"); got.Unread != 1 {
		t.Errorf("before external-dns has read the drain: %+v", got)
	}
	w.markRead(www)
	w.expect(www, ipA)
	if got := w.Progress("prod-b"); got.Unread != 0 {
		t.Errorf("afterwards: %+v", got)
	}
	w.sites["prod-b"].addresses = nil
	w.drain("prod-b", 0)
	w.expect(www, ipA)
	if got := w.Progress("prod-b"); got.AwaitingEnvoys != 0 || got.FleetWithoutAddress != "prod-b/default/gw" {
		t.Errorf("back without a load balancer: %+v", got)
	}
}

func TestRecordsOutsideOfTheDomainsAreCounted(t *testing.T) {
	w := newWorld(t, ipA, ipB).everywhere(www)
	w.expect(www, ipA+" "+ipB)
	w.configure("example.org=prod-*")
	w.expect(www, ipA+" "+ipB)
	if a, other := w.Progress("prod-a"), w.Progress("prod-c"); a.Unmanaged != 1 || other.Unmanaged != 0 {
		t.Errorf("under a leader with other domains: %+v, %+v", a, other)
	}
	w.store(www, nil)
	w.expect(www, "")
	if got := w.Progress("prod-a"); got.Unmanaged != 0 {
		t.Errorf("after the object was deleted: %+v", got)
	}
}

func TestStatusNamesAnExternalDNSThatReadsNothing(t *testing.T) {
	w := newWorld(t, ipA).everywhere(www, "a.example.com", "b.example.com")
	expect := func(after time.Duration, problems int) {
		t.Helper()
		w.run(after)
		if len(w.Problems()) != problems {
			t.Fatalf("the problems are %v", w.Problems())
		}
	}
	expect(2*time.Minute, 0)
	w.markRead(www) // It is slow, but works.
	expect(2*time.Minute, 0)
	expect(time.Minute, 1)
	w.markRead("a.example.com")
	w.markRead("b.example.com")
	expect(10*time.Minute, 0)
	w.everywhere(www, "a.example.com", "b.example.com", "c.example.com")
	expect(time.Minute, 0)
}
