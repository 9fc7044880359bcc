package record

import "strings"

// The fields of a TrafficPolicy that apply only to some kinds of backends.
const (
	FieldIdleTimeout   = "connectionIdleTimeout"
	FieldHealthCheck   = "healthCheck"
	FieldOutliers      = "outlierDetection"
	FieldProxyProtocol = "proxyProtocol"
)

// Takes reports whether a backend field of a TrafficPolicy applies to the backend with this key.
func (k Key) Takes(field string) bool {
	kind, _ := k.BackendObject()
	switch consumer := k.Name[strings.LastIndexByte(k.Name, '/')+1:]; {
	case consumer == "udp":
		return false
	case kind == "ServiceImport" && (field == FieldHealthCheck || field == FieldOutliers ||
		field == FieldProxyProtocol):
		return false // it detects lost clusters itself, and its endpoints may be east-west Gateways
	case strings.HasSuffix(consumer, "-mirror"):
		return field == FieldProxyProtocol // its own limits keep it from slowing clients down
	default:
		return consumer != "tcp" || field != FieldIdleTimeout
	}
}
