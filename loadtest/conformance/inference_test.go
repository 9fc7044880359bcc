// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	inference "sigs.k8s.io/gateway-api-inference-extension/conformance"
	"sigs.k8s.io/gateway-api-inference-extension/version"
	"sigs.k8s.io/gateway-api/conformance/utils/suite"
)

// TestInference runs the suite of the Gateway API Inference Extension. It accepts the same flags as TestConformance.
func TestInference(t *testing.T) {
	o := inference.DefaultOptions(t)
	journal, report := newJournal(t, *results), o.ReportOutputPath
	var ran *suite.ConformanceTestSuite
	o.Hook = func(t *testing.T, test suite.ConformanceTest, s *suite.ConformanceTestSuite) {
		journal.note(t, test, s)
		ran = s
	}
	// The suite would ask for its report too early: the Gateway API's runner has one only once t cleans up.
	o.ReportOutputPath = ""
	out := inference.GatewayAPIInferenceExtensionConformanceReport{
		GatewayAPIInferenceExtensionVersion: installedInferenceVersion(t, o.Client)}
	t.Cleanup(func() {
		if ran == nil || report == "" {
			return
		}
		outcome, err := ran.Report()
		require.NoError(t, err)
		out.ConformanceReport = *outcome
		require.NoError(t, out.WriteReport(t.Logf, report))
	})
	inference.RunConformanceWithOptions(t, o)
}

func installedInferenceVersion(t *testing.T, c client.Client) string {
	crd := &metav1.PartialObjectMetadata{
		TypeMeta: metav1.TypeMeta{APIVersion: "apiextensions.k8s.io/v1", Kind: "CustomResourceDefinition"}}
	require.NoError(t, c.Get(t.Context(), client.ObjectKey{Name: "inferencepools.inference.networking.k8s.io"}, crd))
	return crd.Annotations[version.BundleVersionAnnotation]
}
