// SPDX-License-Identifier: Apache-2.0

package nginx

import "github.com/fleetgate/fleetgate/cmd/internal/convert"

func (c *conversion) writeGatewayPolicies(g *gateway) {
	k, target := c.controller, convert.Target("Gateway", g.name, "")
	defaults := k.gatewayTrafficPolicySpec()
	defaults["targetRefs"] = []Map{target}
	if headers := k.gatewayHeaders(g.terminatesTLS()); len(headers) > 0 {
		defaults["responseHeaders"] = headers
	}
	c.addObjectOnce(k.notes, convert.FleetgateAPI, "TrafficPolicy", g.namespace, g.name+"-defaults", defaults)
	c.exemptFromHSTS(k.notes, g, g.namespace, g.name, convert.Target("Gateway", g.name, "http"))
	switch access := k.gatewayAccessPolicySpec(); {
	case len(k.deniedKeys) > 0:
		c.denyGateway(g, target)
	case len(access) > 0:
		access["targetRefs"] = []Map{target}
		c.addObjectOnce(k.notes, convert.FleetgateAPI, "AccessPolicy", g.namespace, g.name+"-blocked", access)
	}
}

// gatewayAccessPolicySpec returns the AccessPolicy fields for the checks that all requests to a Gateway must pass.
func (k *controller) gatewayAccessPolicySpec() Map {
	spec := Map{}
	blocked, err := parseIPRanges(k.text("block-cidrs"))
	if err != nil {
		k.deny("block-cidrs", err.Error())
	} else if len(blocked) > 0 && k.losesClientIPHeader() {
		k.deny("block-cidrs", lostClientIPNote)
	}
	if len(blocked) > 0 {
		spec["addresses"] = Map{"deny": blocked}
	}
	if rules := k.blockingRules(); rules != nil {
		spec["rules"] = rules
	}
	return spec
}

// denyGateway adds an AccessPolicy that denies all requests to the Gateway, instead of a policy with its converted
// checks, such as block-cidrs. It reports those checks as not converted, because the user must add them when replacing
// the deny-all policy.
func (c *conversion) denyGateway(g *gateway, target Map) {
	const replaced = "the Gateway's AccessPolicy denies all addresses. "
	k := c.controller
	if k.isSet("block-cidrs") {
		k.markLost("block-cidrs", replaced+"When you replace its addresses, put these ranges into addresses.deny")
	}
	for _, b := range k.blocklists {
		k.markLost(b.configMapKey, replaced+"Give it rules that deny these values")
	}
	hasChecks := k.isSet("block-cidrs") || len(k.gatewayAccessPolicySpec()) > 0
	k.notes.DenyGateway(g.namespace, c.uniqueName("AccessPolicy", g.namespace, g.name, "review"),
		k.whyDenied(), hasChecks, target)
}
