package promises

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
)

var (
	drainSeed  = flag.Uint64("drain.seed", 1, "the seed of TestRandomDrains")
	drainSteps = flag.Int("drain.steps", 10, "the number of its steps")
)

// drainedSite is what TestRandomDrains has done to a cluster with one pod.
type drainedSite struct {
	answers           *tally // of its Gateway
	name, dir         string
	pod               *fragile
	percent, notReady int
	empty             bool // its pod is not listed
}

// keeps returns the bounds of the percentage of its Gateway's requests that a site answers, as drain.md has them. They
// allow for chance.
func (s *drainedSite) keeps(other *drainedSite) (least, most int) {
	percent := 100 - s.percent
	switch {
	case s.empty:
		percent = 0
	case other.empty || other.percent == 100:
		percent = 100
	case s.notReady > 0:
		percent /= 2
	}
	if percent%100 == 0 {
		return percent, percent
	}
	return max(1, percent-10), min(99, percent+10)
}

func (s *drainedSite) saveEndpoints(t *testing.T) {
	text := strings.Replace(endpoint("shop", s.pod.port), "}}]", "}}, "+unreadyPods(s.notReady)+"]", 1)
	if s.empty {
		text = ""
	}
	saveIn(t, s.dir, "endpoints.yaml", text)
}

// TestRandomDrains: under requests to real Envoys, two clusters are drained, overflow and lose their pods in a seeded
// order. One pod is always left. Each cluster gets its share, and no request fails.
func TestRandomDrains(t *testing.T) {
	long(t)
	s := startTwoSites(t)
	s.allVote()
	east := &drainedSite{name: filepath.Base(s.dir), dir: s.dir, answers: &tally{from: map[string]int{}}, pod: s.east}
	west := &drainedSite{name: "west", dir: s.westDir, answers: &tally{from: map[string]int{}}, pod: s.west}
	s.drain("west", "--undo") // All Envoys have started once it ends.
	east.answers.keepAsking(t, s.eastURL)
	west.answers.keepAsking(t, s.westURL)
	r := rand.New(rand.NewPCG(*drainSeed, 0))
	for step := range *drainSteps {
		one, other := east, west
		if r.IntN(2) == 0 {
			one, other = west, east
		}
		s.changeSite(r, one, other)
		t.Logf("step %d: %+v", step, *one)
		s.keepsItsShare(one, other)
		s.keepsItsShare(other, one)
	}
}

// keepsItsShare waits until a site answers its share of the next requests to its Gateway. None may have failed.
func (s twoSites) keepsItsShare(one, other *drainedSite) {
	s.t.Helper()
	least, most := one.keeps(other)
	take := func() map[string]int {
		from, lost := one.answers.take()
		if len(lost) > 0 {
			s.t.Fatalf("%d requests to %s are lost: %v", len(lost), one.name, lost)
		}
		return from
	}
	take()
	own, all := 0, 0
	s.until(fmt.Sprintf("%s keeps %d to %d%%", one.name, least, most), soon, func() bool {
		const sample = 100
		if all >= sample {
			own, all = 0, 0
		}
		from := take()
		own, all = own+from[one.pod.name], all+from["east"]+from["west"]
		return all >= sample && 100*own >= least*all && 100*own <= most*all
	})
}

// changeSite changes the drain or the pods of one site.
func (s twoSites) changeSite(r *rand.Rand, one, other *drainedSite) {
	switch choice := r.IntN(5); {
	case choice < 3:
		one.percent = []int{30, 0, 100, 70, 100, 50}[r.IntN(6)]
	case one.empty:
		one.empty, one.percent = false, one.percent%100 // Requests must show that the pod is back.
	case choice == 3 && !other.empty:
		// An Envoy that has acknowledged a later change knows the pod that will be left.
		s.says("drained", "cluster", "drain", one.name, "--percent=1")
		s.drain(one.name, "--undo")
		one.empty = true
	default:
		one.notReady = 3 - one.notReady
	}
	how := fmt.Sprint("--percent=", one.percent)
	if one.percent == 0 {
		how = "--undo"
	}
	s.says("drained", "cluster", "drain", one.name, how)
	one.saveEndpoints(s.t)
}
