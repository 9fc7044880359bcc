// SPDX-License-Identifier: Apache-2.0

package console

import (
	"bytes"
	"encoding/json"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// WithSeverities adds their severities to the conditions, certificates and clusters in an answer of an earlier release,
// because the console decides none. It returns any other answer as it is.
func WithSeverities(answer json.RawMessage) json.RawMessage {
	var tree any
	decoder := json.NewDecoder(bytes.NewReader(answer))
	decoder.UseNumber()
	if decoder.Decode(&tree) != nil || !grade(tree) {
		return answer
	}
	graded, err := json.Marshal(tree)
	if err != nil {
		return answer
	}
	return graded
}

// grade adds the missing severities below a decoded value, and reports whether there were any.
func grade(value any) (added bool) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			added = grade(item) || added
		}
	case map[string]any:
		if severity := severityOf(v); severity != "" && v["severity"] == nil {
			v["severity"], added = severity, true
		}
		for _, field := range v {
			added = grade(field) || added
		}
	}
	return added
}

// severityOf returns the severity of a decoded condition, certificate or summary of a cluster, "" = it has none.
func severityOf(object map[string]any) string {
	text := func(field string) string {
		s, _ := object[field].(string)
		return s
	}
	_, isCluster := object["gateways"]
	isCertificate := object["notAfter"] != nil
	switch state, problem := text("state"), text("problem"); {
	case object["observedGeneration"] != nil:
		return api.Condition{Type: text("type"), Status: text("status"), Reason: text("reason")}.Graded().Grade
	case isCertificate && problem == "CertificateExpiresSoon", isCluster && (state == "Paused" || state == "Unknown"):
		return api.SeverityWarning
	case isCertificate && problem != "", isCluster && state != "" && state != "Synced":
		return api.SeverityError
	}
	return ""
}
