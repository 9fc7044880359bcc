package planner

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	fleetv1 "github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file finds the losses of protection that affect a whole Gateway, and so have no example request.

func (c *comparison) addLosses(object string, lost []string) {
	for _, text := range lost {
		c.result.Protection.Add(plan.Loss{Route: object, Lost: text})
	}
}

// findGatewayLosses adds to the result the protection that changed Gateways and ListenerSets would lose. newer holds
// the records that the change writes.
func (c *comparison) findGatewayLosses(newer map[record.Key]*record.Content) {
	for _, k := range slices.SortedFunc(maps.Keys(newer), record.Key.Compare) {
		before, _ := c.before.InEffect("", k)
		after, _ := c.after.InEffect("", k)
		switch was := before.Value.(type) {
		case *record.Gateway:
			if now, stays := after.Value.(*record.Gateway); stays {
				c.addLosses("Gateway "+c.gatewayName(k),
					slices.Concat(lostFleetProtection(c.before.specOf(k), c.after.specOf(k)),
						widerHostnames(was.AllowedHostnames, now.AllowedHostnames),
						lostFilters(was.Listeners, now.Listeners), portsWithAddedClientCAs(was, now)))
			}
		case *record.ListenerSet:
			if now, stays := after.Value.(*record.ListenerSet); stays {
				c.addLosses("ListenerSet "+c.gatewayName(k), lostFilters(was.Listeners, now.Listeners))
			}
		}
	}
}

// lostFleetProtection describes the protection lost between two versions of a Gateway's merged EnvoyFleets. It returns
// nil if either version is invalid, because invalid parameters leave the Envoys' settings unchanged.
func lostFleetProtection(was, now *storedSpec) (out []string) {
	if was == nil || now == nil {
		return nil
	}
	for _, text := range envoyFleetTable.describeLosses("", was.leaves, now.leaves) {
		out = append(out, fleetv1.Kind+": "+text)
	}
	return out
}

// findWiderAllowances adds to the result the changed EnvoyFleets whose spec.allowed lets Gateways do more than before.
// It compares the Kubernetes objects, because no compiled record holds spec.allowed.
func (c *comparison) findWiderAllowances() {
	read := func(f *fleetv1.EnvoyFleet) leafValues {
		text, _ := json.Marshal(f.Spec)                                // The spec was decoded from JSON, so it encodes.
		leaves := leafValues{"allowed.namespaces": []any{f.Namespace}} // This is the field's default.
		maps.Copy(leaves, envoyFleetTable.parseLeaves(text))
		return leaves
	}
	for _, e := range c.events {
		now, isFleet := e.Object.(*fleetv1.EnvoyFleet)
		if !isFleet {
			continue
		}
		if was, exists := c.liveObject(e.Ref()).(*fleetv1.EnvoyFleet); exists {
			after := read(now)
			if listsNamespaces(was) && !listsNamespaces(now) { // Any namespace may then have a default Gateway.
				after["allowed.namespaces"] = []any{"*"}
			}
			c.addLosses(e.Ref().String(), envoyFleetTable.describeLosses("allowed.", read(was), after))
		}
	}
}

func listsNamespaces(f *fleetv1.EnvoyFleet) bool {
	return f.Spec.Allowed != nil && f.Spec.Allowed.Namespaces != nil
}

// lostFilters describes the listeners on which a filter is removed or changed. It skips a listener whose new filters
// are invalid, because that listener answers every request with 500, and so exposes nothing.
func lostFilters(was, now []record.Listener) (out []string) {
	for _, old := range was {
		at := slices.IndexFunc(now, func(l record.Listener) bool {
			return l.Port == old.Port && l.Hostname == old.Hostname
		})
		if old.Filters == nil || at < 0 || now[at].Filters != nil && len(now[at].Filters.Problems) > 0 {
			continue
		}
		isLost := func(f record.Filter) bool {
			return now[at].Filters == nil ||
				!slices.ContainsFunc(now[at].Filters.Run, func(g record.Filter) bool { return reflect.DeepEqual(f, g) })
		}
		if slices.ContainsFunc(old.Filters.Run, isLost) {
			out = append(out, "the settings of the filters of listener "+old.Name)
		}
	}
	return out
}

// portsWithAddedClientCAs describes the ports that accept client certificates from an additional CA after the change.
// It skips a port that stops asking for client certificates, because comparing the port's sample requests reveals that
// loss.
func portsWithAddedClientCAs(was, now *record.Gateway) (out []string) {
	for _, l := range now.Listeners {
		before, after := clientValidationAt(was.Frontend, l.Port), clientValidationAt(now.Frontend, l.Port)
		if before == nil || after == nil || l.Protocol != "HTTPS" && l.Protocol != "TLS" {
			continue
		}
		if slices.ContainsFunc(after.Trust, func(k record.Key) bool { return !slices.Contains(before.Trust, k) }) {
			out = append(out, fmt.Sprint("the authorities of client certificates on port ", l.Port))
		}
	}
	return sortedUnique(out)
}

func clientValidationAt(f *record.Frontend, port int32) *record.ClientValidation {
	if f == nil {
		return nil
	}
	if at := slices.IndexFunc(f.PerPort, func(p record.PortValidation) bool { return p.Port == port }); at >= 0 {
		return f.PerPort[at].Clients
	}
	return f.Default
}
