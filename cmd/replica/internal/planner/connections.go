package planner

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// findClosedConnections adds to the result the client connections that the change would close. Envoy drains the
// connections of each filter chain that changes or disappears, and all connections of a listener if anything else in
// the listener changes. old holds the Gateway's live xDS resources.
func (c *comparison) findClosedConnections(gateway record.Key, old []resource.Resource) error {
	for _, r := range old {
		if r.Type != resource.Listener || resource.IsDirectory(r.Name) {
			continue
		}
		now, kept := c.after.Resource(fleetOf(gateway), r.Type, r.Name)
		closing := plan.Closing{Gateway: c.gatewayName(gateway), Port: strings.TrimPrefix(r.Name, fleetOf(gateway)+"/")}
		switch {
		case kept && c.losesScopedListener(fleetOf(gateway), r.Name):
			closing.Why = "its routes are no longer divided by host"
			c.result.Connections.Add(closing)
		case !kept:
			closing.Why = "the port is no longer served"
			c.result.Connections.Add(closing)
		case now.Version != r.Version:
			if err := c.compareListeners(closing, r, now); err != nil {
				return err
			}
		}
	}
	return nil
}

// losesScopedListener reports whether the change removes a listener that uses Envoy's scoped routes, and that proxies
// currently run.
func (c *comparison) losesScopedListener(fleet, listener string) bool {
	_, had := c.before.Resource(fleet, resource.ScopedListener, listener)
	_, has := c.after.Resource(fleet, resource.ScopedListener, listener)
	return had && !has && c.before.KeepsScopes(fleet)
}

func (c *comparison) compareListeners(closing plan.Closing, old, now resource.Resource) error {
	var a, b listenerv3.Listener
	for l, r := range map[*listenerv3.Listener]resource.Resource{&a: old, &b: now} {
		if err := proto.Unmarshal(slices.Concat(r.Bytes...), l); err != nil {
			return fmt.Errorf("decoding the listener %s: %w", r.Name, err)
		}
	}
	chains, kept := a.FilterChains, map[string][]*listenerv3.FilterChain{}
	for _, chain := range b.FilterChains {
		kept[chain.Name] = append(kept[chain.Name], chain)
	}
	a.FilterChains, b.FilterChains = nil, nil
	if !proto.Equal(&a, &b) {
		closing.Why = "the settings of the port change"
		c.result.Connections.Add(closing)
		return nil
	}
	for _, chain := range chains {
		same := func(other *listenerv3.FilterChain) bool { return proto.Equal(chain, other) }
		if slices.ContainsFunc(kept[chain.Name], same) || strings.HasSuffix(chain.Name, "#refused") {
			continue
		}
		closing.Hosts = strings.Join(chain.GetFilterChainMatch().GetServerNames(), ", ")
		closing.Why = "the settings of their listener change"
		if len(kept[chain.Name]) == 0 {
			closing.Why = "their listener or TLSRoute is no longer served"
		}
		if c.markSeenIfNew(closing) {
			c.result.Connections.Add(closing)
		}
	}
	return nil
}

// notePodReplacement adds a note if the change may replace the pods of a Gateway.
func (c *comparison) notePodReplacement(gateway record.Key) {
	old, now := c.before.infrastructure(gateway), c.after.infrastructure(gateway)
	if old != nil && now != nil && !reflect.DeepEqual(old, now) {
		c.addNote("the EnvoyFleet or the infrastructure of Gateway %s changes: if that replaces its pods, all their "+
			"connections close", c.gatewayName(gateway))
	}
}

// infrastructure returns the settings from which a Gateway's pods are built, or nil if Fleetgate does not serve the
// Gateway.
func (s snapshot) infrastructure(gateway record.Key) *record.Infrastructure {
	served, _ := s.InEffect(fleetOf(gateway), gateway)
	g, ok := served.Value.(*record.Gateway)
	switch {
	case !ok:
		return nil
	case g.Infrastructure == nil:
		return &record.Infrastructure{}
	}
	return &record.Infrastructure{Labels: g.Infrastructure.Labels, Annotations: g.Infrastructure.Annotations,
		Parameters: g.Infrastructure.Parameters}
}
