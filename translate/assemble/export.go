package assemble

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// ExportStatus is the status of a ServiceExport.
type ExportStatus struct {
	Object     record.Object
	Conditions []metav1.Condition
	// Unreached says what is missing for each importing cluster that cannot use the export's pods. Assumed says the
	// same for the clusters that connect to the pods only because earlier releases did. Both are set even if there is
	// no status to write, and neither names the Service.
	Unreached, Assumed map[string]string `json:"-"`
	// Through has, for each importing cluster, the east-west Gateways by which it reaches the pods.
	Through map[string][]record.Key `json:"-"`
}

// ExportStatus returns the status of a ServiceExport, and false if there is none to write.
func (s *State) ExportStatus(k record.Key) (ExportStatus, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	e := liveAs[record.Export](s.entries[k])
	if e == nil || e.Pool != nil {
		return ExportStatus{}, false
	}
	out := s.waysTo(exported{key: k, Export: e})
	if !e.Managed {
		out.Object, out.Conditions = e.Object, exportConditions(e, s.clusterset(k), out)
	}
	return out, !e.Managed
}

// Exports returns the records of all ServiceExports, sorted.
func (s *State) Exports() []record.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return sortedRecords(s.exports)
}

// exportConditions returns the conditions that the MCS API defines. A conflict is reported on every export of the
// Service (KEP-1645).
func exportConditions(e *record.Export, all clusterset, networks ExportStatus) []metav1.Condition {
	build := func(kind mcsv1beta1.ServiceExportConditionType, ok bool, reason mcsv1beta1.ServiceExportConditionReason,
		message string) metav1.Condition {
		return condition(string(kind), ok, string(reason), message, e.Object.Generation)
	}
	if p := e.Problem; p != nil {
		return []metav1.Condition{ // the same types as below, because missing ones would keep their old status
			build(mcsv1beta1.ServiceExportConditionConflict, false, mcsv1beta1.ServiceExportReasonNoConflicts,
				"the Service is not exported"),
			build(mcsv1beta1.ServiceExportConditionValid, false, mcsv1beta1.ServiceExportConditionReason(p.Reason),
				p.Message),
			build(mcsv1beta1.ServiceExportConditionReady, false, mcsv1beta1.ServiceExportReasonFailed,
				"the Service cannot be exported; see the condition Valid"),
		}
	}
	conflict := build(mcsv1beta1.ServiceExportConditionConflict, false, mcsv1beta1.ServiceExportReasonNoConflicts,
		"the Services of all exporting clusters agree")
	if all.conflict != "" {
		conflict = build(mcsv1beta1.ServiceExportConditionConflict, true,
			mcsv1beta1.ServiceExportConditionReason(all.reasons), all.conflict)
	}
	ready := build(mcsv1beta1.ServiceExportConditionReady, true, mcsv1beta1.ServiceExportReasonExported,
		cmp.Or(firstOfClusters(networks.Assumed), "routes of all member clusters can use it as a ServiceImport"))
	if why := firstOfClusters(networks.Unreached); why != "" {
		ready = build(mcsv1beta1.ServiceExportConditionReady, false, "Unreachable", why)
	}
	return []metav1.Condition{build(mcsv1beta1.ServiceExportConditionValid, true, mcsv1beta1.ServiceExportReasonValid,
		"the Service can be exported"), ready, conflict}
}

// firstOfClusters returns the text of the first cluster, and names the others. It returns "" if there is none.
func firstOfClusters(texts map[string]string) string {
	switch clusters := slices.Sorted(maps.Keys(texts)); len(clusters) {
	case 0:
		return ""
	case 1:
		return texts[clusters[0]]
	default:
		return texts[clusters[0]] + ". See also fleetgate cluster check for " + strings.Join(clusters[1:], ", ")
	}
}

// exportedProperties are the properties in which the Services of all exporting clusters must agree.
var exportedProperties = []struct {
	name   string
	reason mcsv1beta1.ServiceExportConditionReason
	of     func(*record.Export) string // "" = agrees with any other value
}{
	{"ports", mcsv1beta1.ServiceExportReasonPortConflict, portsOf},
	{"type", mcsv1beta1.ServiceExportReasonTypeConflict, func(e *record.Export) string {
		if e.Headless {
			return string(mcsv1beta1.Headless)
		}
		return string(mcsv1beta1.ClusterSetIP)
	}},
	{"sessionAffinity", mcsv1beta1.ServiceExportReasonSessionAffinityConflict, func(e *record.Export) string {
		return cmp.Or(e.Affinity, "None")
	}},
	{"sessionAffinityConfig", mcsv1beta1.ServiceExportReasonSessionAffinityConfigConflict,
		func(e *record.Export) string {
			if e.Affinity == "" {
				return "" // has none
			}
			return fmt.Sprintf("timeoutSeconds %d", e.AffinityTimeout)
		}},
}

func propertiesOf(e *record.Export) (out []string) {
	for _, p := range exportedProperties {
		out = append(out, p.of(e))
	}
	return out
}

// portsOf describes the ports of an export, sorted.
func portsOf(e *record.Export) string {
	var out []string
	for _, p := range e.Ports {
		out = append(out, strings.TrimPrefix(strings.TrimSuffix(fmt.Sprintf("%s %d/%s %s", p.Name, p.Port, p.Protocol,
			p.AppProtocol), " "), " "))
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

// conflicts returns the reasons why exports conflict, separated by commas, and a message that says which values apply.
func (c clusterset) conflicts() (_, message string) {
	var reasons, differing []string
	for at, p := range exportedProperties {
		winner, others := "", 0
		for i, e := range c.exports {
			switch value := e.properties[at]; {
			case i == 0:
				winner = value
			case value != winner && value != "" && winner != "":
				others++
			}
		}
		if others > 0 {
			reasons = append(reasons, string(p.reason))
			differing = append(differing, fmt.Sprintf("%s (%s, but not in %d of %d clusters)", p.name, winner, others,
				len(c.exports)))
		}
	}
	if len(reasons) == 0 {
		return "", ""
	}
	message = fmt.Sprintf("the Services of the exporting clusters differ in %s. Those values are from cluster %s, "+
		"which has the oldest ServiceExport, and apply everywhere; ports of other clusters are added unless they "+
		"clash. Make the Services equal", strings.Join(differing, ", "), c.exports[0].key.Cluster)
	return strings.Join(reasons, ","), message
}
