package translate

import (
	"reflect"
	"slices"

	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The compiler looks up ReferenceGrants, policies and EndpointSlices by what they apply to, rather than by name. So it
// indexes them in sets, such as the set of all EndpointSlices of one Service. A change to an object then recompiles
// only the records that depend on the object's sets, however large the namespace is.

// setsOf returns the sets that a fact in the given namespace belongs to. It may return a set twice.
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
			for _, name := range f.indexNames() {
				add(inputGrants, grantedUse(string(from.Namespace), name))
			}
		}
	case *classFact:
		return []input{{inputClasses, "", ""}}
	case *gatewayFact:
		if f.issuing {
			return certManagerSecretInputs("Gateway", namespace, f)
		}
	case *listenerSetFact:
		if f.issuing {
			return certManagerSecretInputs("ListenerSet", namespace, f)
		}
	case *attach.Policy:
		for _, t := range f.Targets {
			out = append(out, candidatesOf(f.Object.Kind, namespace, t))
		}
	}
	return out
}

// maxGrantSets limits the number of index sets that one ReferenceGrant belongs to. A grant belongs to one set for each
// pair of its from and to entries, and can have 256 pairs.
const maxGrantSets = 16

// indexNames returns the object names under which a grant is indexed. "" stands for any name. A caller that finds the
// grant must still check what the grant allows.
func (g *grantFact) indexNames() (out []string) {
	if len(g.from)*len(g.to) > maxGrantSets {
		return []string{""}
	}
	for _, to := range g.to {
		out = append(out, string(value(to.Name)))
	}
	return out
}

// grantedUse returns the name of the set of grants that let fromNamespace use objects named toName. An empty toName
// stands for any name.
func grantedUse(fromNamespace, toName string) string { return record.Join(fromNamespace, toName) }

// placeInSets stores the fact of an object in the sets that it belongs to, and removes it from all other sets. It
// returns the sets that changed.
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
		if owner, ok := targetOfPolicySet(set); ok {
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
