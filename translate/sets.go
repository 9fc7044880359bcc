package translate

import (
	"reflect"
	"slices"

	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Units find grants, policies and EndpointSlices not by name, but by what they apply to. Each set holds the objects
// that apply to one thing, so a change compiles only the units of that thing, however many others its namespace has.

// setsOf returns the sets that a fact of a namespace belongs to. It may return a set twice.
func setsOf(namespace string, fact any) (out []input) {
	add := func(kind, name string) {
		if name != "" {
			out = append(out, input{kind, namespace, name})
		}
	}
	switch f := fact.(type) {
	case *sliceFact:
		add(inputSlices, f.service)
	case *grantFact:
		for _, from := range f.from {
			for _, name := range f.names() {
				add(inputGrants, grantedUse(string(from.Namespace), name))
			}
		}
	case *gatewayFact:
		if f.issuing {
			return issuedSets("Gateway", namespace, f)
		}
	case *listenerSetFact:
		if f.issuing {
			return issuedSets("ListenerSet", namespace, f)
		}
	case *attach.Policy:
		for _, t := range f.Targets {
			out = append(out, candidatesOf(f.Object.Kind, namespace, t))
		}
	}
	return out
}

// maxGrantSets limits the sets of one grant, which could otherwise be in 256.
const maxGrantSets = 16

// names returns the names under which a grant is found, "" = any. Those who find it check what it allows.
func (g *grantFact) names() (out []string) {
	if len(g.from)*len(g.to) > maxGrantSets {
		return []string{""}
	}
	for _, to := range g.to {
		out = append(out, string(value(to.Name)))
	}
	return out
}

// grantedUse names the set of grants that let a namespace use objects with a name, "" = with any name.
func grantedUse(fromNamespace, toName string) string { return record.Join(fromNamespace, toName) }

// placeInSets stores the fact of an object in the sets that it belongs to, and removes it from all others. It returns
// the sets that changed.
func (c *Compiler) placeInSets(object input, fact any) (changed []input) {
	now := setsOf(object.namespace, fact)
	for _, set := range c.inSets[object] {
		if !slices.Contains(now, set) {
			changed = append(changed, c.updateSet(set, object.name, nil)...)
		}
	}
	for _, set := range now {
		changed = append(changed, c.updateSet(set, object.name, fact)...)
	}
	for _, set := range changed {
		if owner, ok := ownerOfSet(set); ok {
			changed = append(changed, owner)
		}
	}
	if len(now) == 0 {
		delete(c.inSets, object)
	} else {
		c.inSets[object] = now
	}
	return changed
}

// updateSet stores a fact in a set, or removes it if fact is nil. It returns the set if it changed.
func (c *Compiler) updateSet(set input, name string, fact any) []input {
	old, had := c.sets[set][name]
	if fact == nil {
		delete(c.sets[set], name)
		if len(c.sets[set]) == 0 {
			delete(c.sets, set)
		}
		if !had {
			return nil
		}
		return []input{set}
	}
	if had && reflect.DeepEqual(old, fact) {
		return nil
	}
	if c.sets[set] == nil {
		c.sets[set] = map[string]any{}
	}
	c.sets[set][name] = fact
	return []input{set}
}
