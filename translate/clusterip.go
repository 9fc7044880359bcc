package translate

import (
	"fmt"
	"net/netip"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/record"
)

// sendToField describes the TrafficPolicy field sendTo, which can make proxies connect to a Service's cluster IP
// instead of its pods. The field changes only the endpoints record, so it is also safe for authorization servers and
// mirrors. That record still lists the pods, because ServiceImports need them.
var sendToField = serviceOnlyField{
	name: record.FieldSendTo, minFormatLevel: format.ClusterIPs,
	isSet: func(s *policyv1.BackendSettings) bool { return s.SendTo != "" },
	checkPort: func(v *view, p *attach.Policy, service string, _ servicePort) string {
		return checkSendTo(backendSpec(p).SendTo, fact[serviceFact](v, "Service", p.Object.Namespace, service), service)
	},
}

// checkSendTo returns why a value of sendTo cannot apply to a Service, or "" if it can.
func checkSendTo(value string, service *serviceFact, name string) string {
	switch {
	case value != policyv1.SendToEndpoints && value != policyv1.SendToClusterIP:
		return fmt.Sprintf("%q is not supported: use Endpoints or ClusterIP", value)
	case value == policyv1.SendToClusterIP && service.headless:
		return fmt.Sprintf("Service %s is headless, so proxies connect to its endpoints: give it a cluster IP, or "+
			"remove the field", name)
	}
	return ""
}

// sendToPolicy returns the policy whose sendTo applies to the port of a backend, or nil if there is none.
func sendToPolicy(v *view, k record.Key, port servicePort) *attach.Policy {
	if port.protocol != "TCP" || !v.c.cfg.Allows(format.ClusterIPs) {
		return nil
	}
	p, name := sendToField.policyOf(v, k, port), serviceOfKey(k)
	if p == nil || checkSendTo(backendSpec(p).SendTo, fact[serviceFact](v, "Service", k.Namespace, name), name) != "" {
		return nil
	}
	return p
}

// withClusterIP adds the Service's cluster IP to the endpoints record of a port if a policy's sendTo asks for it. It
// omits the cluster IP if some pod addresses were refused, because the cluster IP would also lead to those pods. It
// also omits it if the Service has none, as is usual for a Service that is read from a file.
func withClusterIP(v *view, k record.Key, service *serviceFact, port servicePort,
	pods record.Endpoints) record.Endpoints {
	p := sendToPolicy(v, k, port)
	if p == nil || backendSpec(p).SendTo != policyv1.SendToClusterIP || pods.Problem != nil {
		return pods
	}
	if ip, err := netip.ParseAddr(service.clusterIP); err == nil && ip.Zone() == "" {
		//nolint:gosec // The number is that of a port.
		own := v.permittedEndpoints(k, []envoy.Endpoint{{Address: service.clusterIP, Port: uint32(port.port)}})
		pods.ClusterIP, pods.Problem = own.Bytes, own.Problem
	}
	return pods
}
