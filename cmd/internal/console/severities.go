// SPDX-License-Identifier: Apache-2.0

package console

import (
	"bytes"
	"encoding/json"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// WithSeverities adds the missing severities to the conditions, certificates and clusters in an admin API response.
// Replicas of earlier releases send no severities, and the console's JavaScript cannot compute them. If no severity is
// missing, the response is returned unchanged.
func WithSeverities(answer json.RawMessage) json.RawMessage {
	var tree any
	decoder := json.NewDecoder(bytes.NewReader(answer))
	decoder.UseNumber()
	if decoder.Decode(&tree) != nil || !addSeverities(tree) {
		return answer
	}
	graded, err := json.Marshal(tree)
	if err != nil {
		return answer
	}
	return graded
}

// addSeverities recursively adds the missing severities to a decoded JSON value, and reports whether it added any.
func addSeverities(value any) (added bool) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			added = addSeverities(item) || added
		}
	case map[string]any:
		if severity := severityOf(v); severity != "" && v["severity"] == nil {
			v["severity"], added = severity, true
		}
		for _, field := range v {
			added = addSeverities(field) || added
		}
	}
	return added
}

// severityOf returns the severity of a decoded condition, certificate or cluster summary, or "" if it has none.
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
