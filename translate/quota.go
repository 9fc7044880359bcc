package translate

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Limits are the maximum numbers of objects in one namespace, 0 = unlimited. Every replica holds and assembles the
// objects of all namespaces, so without a limit one tenant could exhaust the memory of all replicas.
type Limits struct{ Routes, Gateways, ListenerSets int }

// inputExcess is a suffix of the kind: whether an object exceeds the limit of its namespace.
const inputExcess = "/excess"

// quota identifies objects that share a limit.
type quota struct{ namespace, of string }

// of returns the limit that applies to a kind (0 = none), and the name of that limit.
func (l Limits) of(kind string) (limit int, what string) {
	switch what = kinds.Named(kind).Quota; what {
	case "gateways":
		return l.Gateways, what
	case "listener-sets":
		return l.ListenerSets, what
	case "routes":
		return l.Routes, what
	}
	return 0, ""
}

// member is an object that counts towards a limit. An object that was admitted stays admitted even if the limit is
// lowered, so that a lower limit does not remove running configuration.
type member struct {
	created  time.Time
	admitted bool // its committed record was within the limit
	checked  bool // admitted is up to date, no need to look it up
	excess   bool
}

// updateQuota adds an object to its quota, or removes a deleted one.
func (c *Compiler) updateQuota(in input, fact any) {
	limit, what := c.cfg.Limits.of(in.kind)
	if limit == 0 || !c.cfg.Owns(in.namespace) {
		return
	}
	q := quota{in.namespace, what}
	created, known := createdOf(fact), c.members[q][in]
	switch {
	case fact == nil:
		delete(c.members[q], in)
	case known == nil:
		if c.members[q] == nil {
			c.members[q] = map[input]*member{}
		}
		c.members[q][in] = &member{created: created}
	case known.created.Equal(created):
		return
	default: // a new object with the same name, whose predecessor's deletion was missed
		known.created, known.admitted, known.checked = created, false, true
	}
	c.recount[q] = limit
}

func createdOf(fact any) time.Time {
	switch f := fact.(type) {
	case *routeFact:
		return f.created
	case *gatewayFact:
		return f.created
	case *listenerSetFact:
		return f.created
	}
	return time.Time{}
}

// applyQuotas recomputes which objects exceed a limit, for quotas whose objects were added or removed. It returns the
// objects for which this changed. Admitted objects have precedence, then the oldest.
func (c *Compiler) applyQuotas() (changed []input) {
	for q, limit := range c.recount {
		delete(c.recount, q)
		members := c.members[q]
		if len(members) == 0 {
			delete(c.members, q)
			delete(c.exceeded, q)
		}
		if len(members) <= limit && !c.exceeded[q] {
			continue
		}
		order := make([]input, 0, len(members))
		for in, m := range members {
			if !m.admitted && !m.checked {
				m.admitted, m.checked = c.wasAdmitted(in), true
			}
			order = append(order, in)
		}
		slices.SortFunc(order, func(a, b input) int {
			x, y := members[a], members[b]
			if x.admitted != y.admitted {
				if x.admitted {
					return -1
				}
				return 1
			}
			return cmp.Or(x.created.Compare(y.created), cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name))
		})
		c.exceeded[q] = len(members) > limit
		for i, in := range order {
			m := members[in]
			if excess := i >= limit && !m.admitted; excess != m.excess {
				m.excess, m.checked = excess, false
				changed = append(changed, input{in.kind + inputExcess, in.namespace, in.name})
			}
		}
	}
	return changed
}

// wasAdmitted reports whether an object has a committed record that was within the limit.
func (c *Compiler) wasAdmitted(in input) bool {
	if c.cfg.Committed == nil {
		return false
	}
	k, _ := RecordOf(c.cfg.Cluster, event.Event{Kind: in.kind, Namespace: in.namespace, Name: in.name})
	payload := c.cfg.Committed(k)
	if payload == nil {
		return false
	}
	within := false
	edit(Put{Key: k, Payload: payload}, func(problems []record.Problem) []record.Problem {
		within = !slices.ContainsFunc(problems, func(p record.Problem) bool { return p.Reason == reasonLimit })
		return problems
	})
	return within
}

const reasonLimit = "LimitExceeded"

// excess returns a problem if an object is not compiled because it exceeds the limit of its namespace, else nil.
func (v *view) excess(kind, namespace, name string) []record.Problem {
	limit, what := v.c.cfg.Limits.of(kind)
	if limit == 0 {
		return nil
	}
	v.reads.Add(input{kind + inputExcess, namespace, name})
	m := v.c.members[quota{namespace, what}][input{kind, namespace, name}]
	if m == nil || !m.excess {
		return nil
	}
	return []record.Problem{accepted(reasonLimit,
		fmt.Sprintf("namespace %s has more than %d %s, and this is one of the newest: delete some, or have the "+
			"limit raised (serve --limit %s=N)", namespace, limit, what, what))}
}
