package assemble

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// endpointSelectionFields are the backend fields of a TrafficPolicy that choose among endpoints.
var endpointSelectionFields = []string{record.FieldHealthCheck, record.FieldOutliers, record.FieldLoadBalancing}

// usesClusterIP reports whether proxies connect to the cluster IP of a backend's Service.
func (b routeBackend) usesClusterIP() bool {
	return slices.ContainsFunc(b.Policies, func(a record.Attached) bool {
		return slices.ContainsFunc(a.Settings, func(s record.Setting) bool {
			return s.Field == record.FieldSendTo && s.Enabled()
		})
	})
}

// clusterIPNotices returns a notice for each setting of a rule that is meant to choose among pods but cannot, because
// the Service's cluster IP is the backend's only endpoint.
func (m routeOnGateway) clusterIPNotices(rule int, b routeBackend) (out []record.Problem) {
	if !b.usesClusterIP() {
		return nil
	}
	add := func(field string, policy *record.Object) {
		setting := field
		if policy != nil {
			setting += " of TrafficPolicy " + policy.Name
		}
		out = append(out, limitedSettingNotice(rule, field, policy, fmt.Sprintf(
			"%s cannot tell the pods of %s apart, because proxies connect to its cluster IP: "+
				"remove the setting, or set sendTo to Endpoints", setting, describe(b.key))))
	}
	for _, c := range m.gateway.chosenSettings(b.key, b.Backend, false) {
		if len(c.Cluster) > 0 && slices.Contains(endpointSelectionFields, c.Field) {
			add(c.Field, &c.policy)
		}
	}
	if slices.ContainsFunc(m.route.Rules[rule].Matches, func(match record.Match) bool {
		return bytes.Contains(match.Bytes, []byte(envoy.SessionFilter))
	}) {
		add("sessionPersistence", nil)
	}
	return out
}
