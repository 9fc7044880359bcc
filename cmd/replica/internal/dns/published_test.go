// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"slices"
	"testing"
	"time"
)

func TestPublishedAddressesAreThoseInTheRecords(t *testing.T) {
	w := newWorld(t, ipA, ipB).everywhere(www)
	expect := func(want ...string) {
		t.Helper()
		w.run(time.Minute)
		if got, known := w.PublishedAddresses("prod-a"); !known || !slices.Equal(got, want) {
			t.Errorf("got %q (known: %t), want %q", got, known, want)
		}
	}
	expect(ipA)
	w.drain("prod-a", 100)
	expect()
	w.elect()
	if _, known := w.PublishedAddresses("prod-a"); known {
		t.Error("a new leader knows the addresses before it has read them")
	}
}
