// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

var (
	firstFault = flag.Uint64("faults.seed", 1, "the seed of the first fault of TestRandomAPIFaults")
	faultCount = flag.Uint64("faults.rounds", 50, "the number of faults of TestRandomAPIFaults")
)

// drawn is a fault of an API server, and what happens meanwhile.
type drawn struct {
	kind     string // "" = all, and discovery
	verb     string // "" = all
	share    float64
	reaction reaction

	restarts, expires, deletes bool
	resumed                    bool // the watches have not begun with a list
	retargets                  bool // the policy of the deleted route is edited, and not deleted

	missed string // the kind of which the reader then misses a mass deletion, "" = none
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func draw(random *rand.Rand) drawn {
	return drawn{
		kind: oneOf(random, "", "", oneOf(random, kinds...).name,
			oneOf(random, kindCRD, kindNamespace, "Pod", "HTTPRoute")),
		verb:  oneOf(random, "", oneOf(random, "", "discovery", "get", "list", "watch")),
		share: oneOf(random, 0.2, 0.5, 1, 1),
		reaction: oneOf(random, silence, reaction{delay: time.Duration(1+random.IntN(20)) * time.Second},
			reaction{code: http.StatusForbidden}, reaction{code: http.StatusGone},
			reaction{code: http.StatusTooManyRequests, retryAfter: random.IntN(4)},
			reaction{code: http.StatusInternalServerError}),
		restarts: random.IntN(3) == 0, expires: random.IntN(3) == 0, deletes: random.IntN(3) > 0,
		resumed: random.IntN(2) == 0, retargets: random.IntN(2) == 0,
		missed: oneOf(random, "", oneOf(random, missedKinds...)),
	}
}

func (d drawn) hits(q request) bool {
	return (d.kind == "" || q.kind == kindOf(d.kind)) && (d.verb == "" || q.verb == d.verb)
}

// sparesEndpoints reports whether a Source gets all the answers that it needs to keep endpoints current.
func (d drawn) sparesEndpoints() bool {
	needed := []string{"", "Service", "EndpointSlice"}
	switch {
	case d.restarts:
		needed = append(needed, kindNamespace) // for the cluster's identity
	case !d.expires:
		return true
	}
	return !slices.Contains(needed, d.kind) || d.verb == "get" || d.verb == "watch" ||
		d.verb == "discovery" && !d.restarts
}

// TestRandomAPIFaults draws the kind, the verb, the share and the answer of a fault, and combines it with a restart,
// the end of all watches, and deletions. Endpoints keep flowing, nothing else is deleted or left unprotected, the
// number of requests is bounded, and everything recovers. Then the reader may miss deletions that another reader
// commits.
func TestRandomAPIFaults(t *testing.T) {
	t.Parallel()
	for i := range *faultCount {
		seed := *firstFault + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			d := draw(rand.New(rand.NewPCG(seed, 0)))
			t.Logf("%+v", d)
			synctest.Test(t, func(t *testing.T) { newReplica(t).endure(d, seed) })
		})
	}
}

func (p *replica) endure(d drawn, seed uint64) {
	before := p.records()
	if d.resumed {
		p.resume()
	}
	p.set(hitting(d.hits, d.share, seed, d.reaction))
	if d.expires {
		p.expire()
	}
	if d.deletes {
		p.remove("HTTPRoute", "shop", "brief")
		synctest.Wait()
		if d.retargets {
			p.apply(access.name, policyFor("brief", "renamed"))
		} else {
			p.remove(access.name, "shop", "brief")
		}
	}
	if d.restarts {
		p.restart()
	}
	for round := range 30 {
		p.replacePod()
		time.Sleep(2 * time.Second)
		recovering := (d.restarts || d.expires) && round < 15
		if !p.hasPod() && d.sparesEndpoints() && !recovering {
			p.t.Fatalf("after %d s, the endpoints wait: %v", 2*round+2, p.source.Problems())
		}
		if !p.isProtected(routeRecord) {
			p.t.Fatalf("after %d s, a route is gone or open", 2*round+2)
		}
	}
	p.checkLoad(d, p.set(nil))
	time.Sleep(45 * time.Second)
	p.checkHealthy("after the fault")
	for _, k := range p.changedSince(before) {
		if !d.deletes || k.Name != briefRecord.Name && k.Name != access.name+"/brief" {
			p.t.Errorf("%v has changed", k)
		}
	}
	if d.deletes != (p.payload(briefRecord) == nil) {
		p.t.Errorf("the route that may have been deleted is %q", p.payload(briefRecord))
	}
	if d.missed != "" {
		p.missDeletions(d.missed)
	}
}

// checkLoad checks the requests of a minute.
func (p *replica) checkLoad(d drawn, requests []request) {
	// A backoff from 100 ms to 5 s allows 18 attempts. A reflector repeats an expired list once, and a controller may
	// restart the reflector. Each list also causes a check of the cluster's identity.
	const most = 80
	repeated := map[string]int{}
	for _, q := range requests {
		repeated[q.line()]++
	}
	lists := count(requests, func(q request) bool { return q.isFullList() && q.code == 0 })
	for line, n := range repeated {
		if n > most+2*lists {
			p.t.Errorf("%d times %s", n, line)
		}
	}
	if d.reaction.code == http.StatusTooManyRequests || d.kind != "" {
		for _, k := range kinds {
			n := count(requests, func(q request) bool { return q.kind == k && q.isFullList() && q.code == 0 })
			if n > 3 && (k.name != d.kind || d.reaction.code == http.StatusTooManyRequests) {
				p.t.Errorf("%s was listed %d times", k.name, n)
			}
		}
	}
}
