// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"maps"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// TestAServiceKeepsWhatAsksForHints: without the fields that ask for topology hints, retries would stay in their zone.
func TestAServiceKeepsWhatAsksForHints(t *testing.T) {
	want := map[string]string{corev1.AnnotationTopologyMode: "Auto", corev1.DeprecatedAnnotationTopologyAwareHints: "auto"}
	s := &corev1.Service{Spec: corev1.ServiceSpec{TrafficDistribution: new("PreferSameZone")}}
	s.Annotations = maps.Clone(want)
	s.Annotations["other"] = "text"
	trimService(s)
	if !maps.Equal(s.Annotations, want) || s.Spec.TrafficDistribution == nil {
		t.Errorf("the trimmed Service is %v", s)
	}
}
