// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"net/netip"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

func (c *conversion) writeGatewayPolicies(g *gateway) {
	k, target := c.controller, convert.Target("Gateway", g.name, "")
	defaults := k.defaults()
	defaults["targetRefs"] = []Map{target}
	c.once(k.notes, convert.Fleetgate, "TrafficPolicy", g.namespace, g.name+"-defaults", defaults)
	switch access := k.access(); {
	case len(k.denials) > 0:
		c.denyGateway(g, target)
	case len(access) > 0:
		access["targetRefs"] = []Map{target}
		c.once(k.notes, convert.Fleetgate, "AccessPolicy", g.namespace, g.name+"-blocked", access)
	}
}

// access returns the checks that all requests to a Gateway must pass.
func (k *controller) access() Map {
	spec, addresses := Map{}, Map{}
	blocked, err := ranges(k.text("block-cidrs"))
	if err != nil {
		k.deny("block-cidrs", err.Error())
	} else if len(blocked) > 0 && k.otherAddressHeader() {
		k.deny("block-cidrs", onlyForwardedFor)
	}
	for field, list := range map[string][]netip.Prefix{"deny": blocked, "allow": k.balancer.allowed} {
		if len(list) > 0 {
			addresses[field], spec["addresses"] = list, addresses
		}
	}
	if rules := k.blockingRules(); rules != nil {
		spec["rules"] = rules
	}
	return spec
}

// denyGateway replaces the Gateway's AccessPolicy with one that denies all requests, and reports the checks to restore.
func (c *conversion) denyGateway(g *gateway, target Map) {
	const replaced = "the Gateway's AccessPolicy denies all addresses. "
	k := c.controller
	if k.own("block-cidrs") {
		k.lose("block-cidrs", replaced+"When you replace its spec, put these ranges into addresses.deny")
	}
	for _, b := range k.blocklists {
		k.lose(b.key, replaced+"Give it rules that deny these values")
	}
	if len(k.balancer.allowed) > 0 {
		k.balancer.notes.NotConverted("spec.loadBalancerSourceRanges", replaced+"Allow only these in it")
	}
	hasChecks := k.own("block-cidrs") || len(k.access()) > 0
	k.notes.DenyGateway(g.namespace, c.name("AccessPolicy", g.namespace, g.name, "review"), k.whyDenied(), hasChecks,
		target)
}
