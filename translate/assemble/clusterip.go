package assemble

import (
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

// firstDetour returns the first cluster whose pods an imported Service reaches through an east-west Gateway, or "".
func (s *State) firstDetour(k record.Key, b *record.Backend) string {
	if b.Import == nil || k.IsPool() {
		return ""
	}
	for _, m := range s.members(k, b.Import) {
		if m.through != nil {
			return m.Cluster
		}
	}
	return ""
}

// hiddenPodNotices returns a notice for each setting of a rule that is meant to choose among pods but cannot, because
// one endpoint stands for them: the Service's cluster IP, or an east-west Gateway.
func (m routeOnGateway) hiddenPodNotices(rule int, b routeBackend) (out []record.Problem) {
	if !b.usesClusterIP() && b.detour == "" {
		return nil
	}
	why := "its cluster IP: remove the setting, or set sendTo to Endpoints"
	if b.detour != "" {
		why = "the east-west Gateway of cluster " + b.detour + ": remove the setting, or if the pod networks are one, " +
			"give the east-west Gateways of both clusters the same label " + record.LabelNetwork
	}
	add := func(field string, policy *record.Object) {
		setting := field
		if policy != nil {
			setting += " of TrafficPolicy " + policy.Name
		}
		out = append(out, limitedSettingNotice(rule, field, policy, fmt.Sprintf(
			"%s cannot tell the pods of %s apart, because proxies connect to %s", setting, describe(b.key), why)))
	}
	for _, c := range m.gateway.chosenSettings(b.key, b.Backend, false) {
		if len(c.Cluster) > 0 && slices.Contains(endpointSelectionFields, c.Field) &&
			(b.detour == "" || envoy.Hashes(c.Cluster)) {
			add(c.Field, &c.policy)
		}
	}
	if m.configures(rule, envoy.SessionFilter) {
		add("sessionPersistence", nil)
	}
	return out
}
