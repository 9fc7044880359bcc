// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"bytes"
	"encoding/json"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// If somebody puts the CRD of an earlier release back, the API server hides the fields that it lacks, and the next
// write of an object drops them for good. What remains of an AccessPolicy is valid, and may admit more than its author
// meant. But its managedFields still name those fields. So it gets a stand-in, and its status is not written. For other
// kinds, a stand-in would take away more settings than the CRD does.

// laterFields are those of an AccessPolicy that the CRD of a release lacks. Other fields are not checked, because a
// mutating webhook that removes one leaves the same trace. Those inside a list leave none. Without some of them, a
// policy admits fewer, but they count too: otherwise nothing would say why, or why its status stays as it is.
var laterFields = []string{"spec.rules", "spec.global", "spec.mode", "spec.satisfy", "spec.skipAuthentication",
	"spec.authentication.jwt.optional", "spec.authentication.jwt.otherIssuers",
	"spec.authentication.oidc.clientIDRef", "spec.authentication.oidc.sessionLifetime"}

// lostField returns why an object is not what its author wrote, or "" if it is. text is its JSON.
func (k *kind) lostField(managed []metav1.ManagedFieldsEntry, text []byte) string {
	if k != access {
		return ""
	}
	for _, field := range laterFields {
		if isManaged(managed, field) && !hasPath(text, strings.Split(field, ".")) {
			return "it has lost " + field + " to the CRD of an earlier release. Apply the newer CRD, in a member " +
				"cluster with `fleetgate cluster upgrade`. If the field is still missing then, set it again as it was"
		}
	}
	return ""
}

// isManaged reports whether somebody has set a field, according to the managedFields of its object.
func isManaged(managed []metav1.ManagedFieldsEntry, field string) bool {
	path := strings.Split("f:"+strings.ReplaceAll(field, ".", ".f:"), ".")
	last := []byte(`"` + path[len(path)-1] + `"`)
	for _, e := range managed {
		if e.FieldsV1 != nil && bytes.Contains(e.FieldsV1.Raw, last) && hasPath(e.FieldsV1.Raw, path) {
			return true
		}
	}
	return false
}

// hasPath reports whether JSON has nested objects with these keys.
func hasPath(text []byte, path []string) bool {
	for _, key := range path {
		var fields map[string]json.RawMessage
		if json.Unmarshal(text, &fields) != nil || fields[key] == nil {
			return false
		}
		text = fields[key]
	}
	return true
}
