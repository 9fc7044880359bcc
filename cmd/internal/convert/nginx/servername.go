// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// takeServerName reads the two directives with which a configuration-snippet sends backends a fixed name in the TLS
// handshake. It returns the other directives.
func (s *snippet) takeServerName(all []directive) []directive {
	isOn := func(d directive) bool { return d.block == nil && d.String() == "proxy_ssl_server_name on" }
	isName := func(d directive) bool {
		return d.block == nil && d.name == "proxy_ssl_name" && len(d.args) == 1 && validHost(d.args[0])
	}
	i := slices.IndexFunc(all, isName)
	if i < 0 || !slices.ContainsFunc(all, isOn) || s.sourceKey != "configuration-snippet" ||
		!strings.EqualFold(s.source.values["backend-protocol"], "HTTPS") {
		return all
	}
	s.serverName = all[i].args[0]
	return slices.DeleteFunc(slices.Clone(all), func(d directive) bool { return isOn(d) || isName(d) })
}

// serverName returns the name that the configuration-snippet sends to backends in the TLS handshake, or "".
func (ing *ingress) serverName() string { return ing.snippets[0].serverName }

// compareServerName reports a loss if the snippet asks for another name than the one that a verified backend gets.
func (ing *ingress) compareServerName(sent string) {
	if name := ing.serverName(); name != "" && !strings.EqualFold(name, strings.TrimSuffix(sent, ".")) {
		ing.markLost("configuration-snippet", "proxy_ssl_name is left out: the backend gets the name "+sent+
			", for which it is verified. Change that name in the output")
	}
}

// addUnverifiedTLS makes Envoy connect to a Service port with TLS. The port's first Ingress decides on the name.
func (c *conversion) addUnverifiedTLS(ing *ingress, p convert.Port) {
	policy, settings := c.servicePolicies.Of(p, ing.notes, c.uniqueName), Map{}
	if ing.serverName() != "" {
		settings["serverName"] = ing.serverName()
	}
	if policy["unverifiedTLS"] == nil {
		policy["unverifiedTLS"] = settings
	} else if fingerprint(policy["unverifiedTLS"]) != fingerprint(settings) {
		ing.markLost("Service "+p.Service, "its port gets another name in the handshake, as another Ingress demands. "+
			"Give this Ingress a Service of its own")
	}
}
