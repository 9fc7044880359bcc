// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// maxGatewayHeaderBytes is the most that the names and values in a TrafficPolicy's responseHeaders may have together.
const maxGatewayHeaderBytes = 4096

// gatewayHeaderEdits returns the edits that the Gateway makes to all responses, also to those without a route. nginx
// sends HSTS only where it terminates TLS. An edit that does not fit is left to the rules.
func (k *controller) gatewayHeaderEdits(terminatesTLS bool) headerEdits {
	var all headerEdits
	if !k.boolean("server-tokens", false) {
		all = append(all, setHeader("Server", ""))
	}
	withAdded := slices.Concat(all, k.addedHeaders, k.hstsEdits()).mergeByName()
	size := 0
	for _, e := range withAdded {
		size += len(e.name) + len(e.value)
	}
	if len(withAdded) > maxHeadersPerList || size > maxGatewayHeaderBytes {
		return all
	}
	if terminatesTLS {
		all = append(all, k.hstsEdits()...)
	}
	return append(all, k.addedHeaders...).mergeByName()
}

func (k *controller) hstsEdits() headerEdits {
	if value := hstsValue(k.settings); value != "" {
		return headerEdits{setHeader("Strict-Transport-Security", value)}
	}
	return nil
}

// gatewayHeaders returns the responseHeaders field of a TrafficPolicy.
func (k *controller) gatewayHeaders(terminatesTLS bool) Map {
	field, _ := k.gatewayHeaderEdits(terminatesTLS).modifierSettings()
	return field
}

// without returns the edits that a rule must make itself. A rule's change of a header replaces the Gateway's change,
// so an edit of the Gateway stays if another edit concerns the same header.
func (all headerEdits) without(ofGateway headerEdits) headerEdits {
	return slices.DeleteFunc(slices.Clone(all), func(e headerEdit) bool {
		return slices.Contains(ofGateway, e) && !slices.ContainsFunc(all, func(other headerEdit) bool {
			return other != e && strings.EqualFold(other.name, e.name)
		})
	})
}

// terminatesTLS reports whether the Gateway, or one of its ListenerSets, has an HTTPS listener.
func (g *gateway) terminatesTLS() bool {
	for _, l := range g.tlsListeners {
		if l.owner == nil || l.secretName != "" {
			return true
		}
	}
	return false
}

// exemptFromHSTS adds a TrafficPolicy that keeps the Gateway's HSTS header from a target without TLS.
func (c *conversion) exemptFromHSTS(from *convert.Notes, g *gateway, namespace, name string, target Map) {
	plain := c.controller.gatewayHeaders(false)
	if fingerprint(plain) != fingerprint(c.controller.gatewayHeaders(g.terminatesTLS())) {
		c.addObjectOnce(from, convert.FleetgateAPI, "TrafficPolicy", namespace, name+"-no-hsts",
			Map{"targetRefs": []Map{target}, "responseHeaders": plain})
	}
}
