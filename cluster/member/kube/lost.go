// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	fleetv1 "github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
)

// If somebody puts the CRD of an earlier release back, the API server hides the fields that it lacks, and the next
// write of an object drops them for good. What remains is valid, and may admit more than its author meant. But the
// object's managedFields still name those fields. So such an object gets a stand-in, and its status is not written.

// laterFields lists, by kind, the fields that the CRD of v0.3.0 or of a later release lacks. Other fields are not
// checked, because a mutating webhook that removes one leaves the same trace. Those inside a list leave none.
var laterFields = map[string][]string{
	policyv1.KindAccess: {"spec.rules", "spec.global", "spec.mode", "spec.satisfy", "spec.skipAuthentication",
		"spec.authentication.jwt.optional", "spec.authentication.jwt.otherIssuers",
		"spec.authentication.oidc.clientIDRef", "spec.authentication.oidc.sessionLifetime"},
	policyv1.KindTraffic: {"spec.sendTo", "spec.unverifiedTLS"},
	fleetv1.Kind: {"spec.clientIPDetection.trust", "spec.headers.keepRequestID", "spec.headers.setForwarded",
		"spec.http3.bypassProxies", "spec.unverifiedBackendTLS"},
}

// lostPrefix begins the reason of a stand-in for an object that has lost a field.
const lostPrefix = "it has lost "

// lostField returns why an object is not what its author wrote, or "" if it is. text is its JSON.
func (k *kind) lostField(managed []metav1.ManagedFieldsEntry, text []byte) string {
	for _, field := range laterFields[k.name] {
		if isManaged(managed, field) && !hasPath(text, strings.Split(field, ".")) {
			return fmt.Sprintf(lostPrefix+"%s, which the CRD of an earlier release hides or has dropped. Apply the "+
				"newer CRD, as `fleetgate cluster upgrade` does, and then the object's manifest if the field is still "+
				"missing", field)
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
