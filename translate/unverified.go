package translate

import (
	"cmp"
	"fmt"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/record"
)

// unverifiedTLSField describes the TrafficPolicy field that asks for TLS without verifying the backend's certificate.
// If the field cannot be applied, the backend is not served. It never falls back to plaintext. Package assemble decides
// whether a Gateway allows the field.
var unverifiedTLSField = serviceOnlyField{
	name: record.FieldUnverifiedTLS, minFormatLevel: format.UnverifiedTLS, appliesDespiteConflict: true,
	isSet: func(s *policyv1.BackendSettings) bool { return s.UnverifiedTLS != nil },
	checkPort: func(v *view, p *attach.Policy, service string, port servicePort) string {
		if tls, _ := backendTLS(v, p.Object.Namespace, service, port); tls != nil {
			return fmt.Sprintf("no effect on port %d of Service %s, whose BackendTLSPolicy takes precedence: remove "+
				"the field, or target only other ports", port.port, service)
		}
		return checkServerName(backendSpec(p).UnverifiedTLS.ServerName)
	},
}

// checkServerName returns why a name cannot be sent as the SNI, or "" if it can.
func checkServerName(name string) string {
	if name == "" || preciseHostname(name) {
		return ""
	}
	return fmt.Sprintf("serverName %q is not a DNS name: correct it", name)
}

// setUnverifiedTLS applies the unverifiedTLS field of a TrafficPolicy, if there is one, to the backend of a port that
// has no BackendTLSPolicy. It marks the backend as missing if the field cannot be applied.
func setUnverifiedTLS(v *view, k record.Key, port servicePort, out *record.Backend) {
	p := unverifiedTLSField.policyOf(v, k, port)
	if p == nil {
		return
	}
	name, why := backendSpec(p).UnverifiedTLS.ServerName, msgUpgradeUnfinished
	if v.c.cfg.Allows(format.UnverifiedTLS) {
		out.TLS, why = &record.BackendTLS{ServerName: name, Unverified: true}, checkServerName(name)
		listSetting(out, p, record.Setting{Field: unverifiedTLSField.name,
			Value: "any certificate, server name " + cmp.Or(name, "none")})
	}
	if k.Role() != "" {
		why = "it cannot be used for an authorization server: create a BackendTLSPolicy, or use another port"
	}
	if k.Role() == record.RoleProcessor {
		why = "it cannot be used for an external processor: create a BackendTLSPolicy, or use another port"
	}
	if why != "" {
		out.Missing, out.Problem = true, new(unresolved(string(gatewayv1.RouteReasonUnsupportedValue), fmt.Sprintf(
			"port %d of Service %s/%s has unverifiedTLS of TrafficPolicy %s, but %s", port.port, k.Namespace,
			serviceOfKey(k), p.Object.Name, why)))
	}
}
