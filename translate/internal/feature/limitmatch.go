package feature

import (
	"slices"
	"strconv"

	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/internal/frozen"
)

// One question to the limiter covers all limits. The flag of a limit with a match has the cost of the request.

// free is the cost of a request that a limit does not select. Envoy skips a limit whose cost is no number, whereas it
// would refuse a request that costs 0. It sorts before all numbers.
const free = "-"

// setMatch makes a limit count only some requests.
func (l *limit) setMatch(g *Guard, in *v1alpha1.RequestMatch) error {
	when, text, err := g.match(in, widely)
	setByLogin := func(h v1alpha1.HeaderMatch) bool { return setsHeader(g.Spec.Authentication, h.Name) }
	l.match, l.when, l.text = in, when, l.text+frozen.LimitFor+text
	l.ofUsers = l.ofUsers || len(in.Claims) > 0 || slices.ContainsFunc(in.Headers, setByLogin)
	return err
}

func (l limit) flag() flag { return newFlag(l.id) }

// costFormat returns the format that yields the tokens that a request takes.
func (l limit) costFormat() string {
	if l.when == nil {
		return strconv.Itoa(l.cost())
	}
	return l.flag().format()
}

// selections returns for each limit the matcher of the requests that it counts, or nil if one counts all.
func selections(limits []limit) (each []*matcherv3.MetadataMatcher) {
	for _, l := range limits {
		if l.when == nil {
			return nil
		}
		each = append(each, l.flag().matcher(strconv.Itoa(l.cost())))
	}
	return each
}

// selectRequests sets the flags of some limits. It returns the condition that one of them counts a request, nil = one
// counts all.
func selectRequests(g *Guard, limits []limit) condition {
	for _, l := range limits {
		if l.when != nil {
			g.run(g.choose(l.flag(), map[string]condition{free: not(l.when), strconv.Itoa(l.cost()): always()}))
		}
	}
	var counted []condition
	for _, m := range selections(limits) {
		counted = append(counted, holds(m))
	}
	if len(counted) == 0 {
		return nil
	}
	return oneOf(counted...)
}
