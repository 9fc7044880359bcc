// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// TestSeveralTrustBundlesMayExistInTheCluster has a listener whose problems have no common cause.
func TestSeveralTrustBundlesMayExistInTheCluster(t *testing.T) {
	result := converted(t, policy("ClientTrafficPolicy", "Gateway", "tls: {clientValidation: {caCertificateRefs: "+
		"[{kind: ClusterTrustBundle, name: a}, {kind: ClusterTrustBundle, name: b}]}}"))
	at := slices.IndexFunc(result.Findings, func(f convert.Finding) bool {
		return strings.Contains(f.Message, "NoValidCACertificate")
	})
	if at < 0 || result.Findings[at].Verdict != different {
		t.Errorf("got %+v", result.Findings)
	}
}
