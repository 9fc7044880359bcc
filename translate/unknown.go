package translate

import (
	"fmt"
	"slices"
	"strings"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// An unknown object is not an absent one. While it is unknown whether an object exists, records that depend on it keep
// their last content. If a user changes a route or a Gateway in the meantime, its new generation is compiled with what
// is known. Records without a generation (backends, endpoints, secrets) are kept until something that they read
// changes.

// reply is the source's answer to a request for an object by name.
type reply int

const (
	noReply  reply = iota
	answered       // the object was returned, or does not exist
	denied         // reading the object is forbidden
)

// recordReply records the reply that an event contains, and returns the records that must be compiled again because of
// it. If reading is denied, a record that was kept while the reply was pending is not compiled again, so that the last
// good certificate remains in use.
func (c *Compiler) recordReply(e event.Event) (again []record.Key) {
	if !c.cfg.OnDemand || !ByName(e.Kind) || e.Unknown && !e.Denied {
		return nil
	}
	in, now := input{e.Kind, e.Namespace, e.Name}, answered
	if e.Denied {
		now = denied
	}
	if c.answers[in] == now {
		return nil
	}
	c.answers[in] = now
	for k := range c.readers[in].All() {
		if now == answered || !c.results[k].kept {
			again = append(again, k)
		}
	}
	return again
}

// absence returns why an object that is read by name was not found, and what to do about it.
func (v *view) absence(kind, namespace, name string) string {
	if namespace == "" && v.c.answers[input{kind, namespace, name}] == denied {
		return fmt.Sprintf("cannot be read, because RBAC forbids Fleetgate to list and watch it: grant its service "+
			"account access to %ss, as deploy/rbac.yaml does", kind)
	}
	if v.c.answers[input{kind, namespace, name}] == denied {
		return fmt.Sprintf("cannot be read, because RBAC forbids Fleetgate to list and watch it: grant its service "+
			"account access to %ss, as deploy/rbac.yaml does, or only in namespace %s", kind, namespace)
	}
	return "does not exist: create it"
}

// setUnknown updates the set of unknown objects, and reports whether it changed.
func (c *Compiler) setUnknown(events []event.Event) (changed bool) {
	for _, e := range events {
		in := input{e.Kind, e.Namespace, e.Name}
		if e.Denied || c.unknown[in] == e.Unknown {
			continue
		}
		changed = true
		if e.Unknown {
			c.unknown[in] = true
		} else {
			delete(c.unknown, in)
		}
	}
	return changed
}

// Unknown reports whether a record's object may exist although this compiler does not have it. The sweep must not
// delete such a record.
func (c *Compiler) Unknown(k record.Key) bool {
	in := objectOf(k)
	_, ok := c.facts[in]
	return !ok && (c.isUnknown(in) || c.unknown[input{kind: in.kind}])
}

// Unserved reports whether a record's object is missing because the cluster no longer serves its kind, and not because
// a user deleted it.
func (c *Compiler) Unserved(k record.Key) bool {
	in := objectOf(k)
	_, ok := c.facts[in]
	return !ok && !c.isUnknown(in) && c.unknown[input{kind: in.kind}]
}

func (c *Compiler) isUnknown(in input) bool {
	return c.unknown[input{}] || c.unknown[in] || c.unreadable[in]
}

// ObjectOf returns the object that a record is compiled from.
func ObjectOf(k record.Key) (kind, namespace, name string) {
	in := objectOf(k)
	return in.kind, in.namespace, in.name
}

// missing records that a unit did not find an object.
func (v *view) missing(kind, namespace, name string) {
	in := input{kind, namespace, name}
	v.incomplete = v.incomplete || v.c.isUnknown(in) ||
		v.c.cfg.OnDemand && ByName(kind) && v.c.answers[in] != answered ||
		kind == policyv1.KindRouteFilter && v.c.unknown[input{kind: kind}] // they have no records that name them
}

// missingInSet records that a unit did not find what it needs in a set of objects.
func (v *view) missingInSet(set input) { v.incomplete = v.incomplete || v.c.mayBeIn(set) }

// mayBeIn reports whether an unknown object may belong to a set.
func (c *Compiler) mayBeIn(set input) bool {
	kind, _, _ := strings.Cut(set.kind, "/")
	for in := range c.unknown {
		if in == (input{}) || in.kind == kind && (set.namespace == "" || in.namespace == set.namespace) {
			return true
		}
	}
	return false
}

// keepsGrants reports whether an earlier record does without the references that the unit knows to be forbidden.
func (v *view) keepsGrants(earlier Put) bool {
	return !slices.ContainsFunc(earlier.Refs, func(k record.Key) bool {
		return slices.Contains(v.forbidden, k.Namespace) && !slices.Contains(v.compiled.Refs, k)
	})
}

// keepCommitted returns the committed record of a unit that reads something unknown, or nil if the newly compiled
// record should replace it.
func (c *Compiler) keepCommitted(k record.Key, old *result, compiled Put) *result {
	if c.cfg.Committed == nil || compiledOnDemand(k.Kind) && old.reads.Len() > 0 && !(old.kept && c.revisiting) {
		return nil
	}
	last := c.lastGood(k)
	if last.Payload == nil ||
		compiled.Payload != nil && record.ObjectIn(last.Payload) != record.ObjectIn(compiled.Payload) {
		return nil
	}
	return &result{put: last, good: last, wants: c.wants(last.Refs), kept: true}
}
