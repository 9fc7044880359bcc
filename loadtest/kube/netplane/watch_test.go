// SPDX-License-Identifier: Apache-2.0

package netplane

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
)

func TestHeadlessServicesCauseNoWork(t *testing.T) {
	known := cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil)
	named := func(name, ip string) *v1.Service {
		s := &v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: name}, Spec: v1.ServiceSpec{ClusterIP: ip}}
		known.Add(s)
		return s
	}
	of := func(name string) *discoveryv1.EndpointSlice {
		return &discoveryv1.EndpointSlice{ObjectMeta: metav1.ObjectMeta{Namespace: "a",
			Labels: map[string]string{discoveryv1.LabelServiceName: name}}}
	}
	headless, virtual := named("headless", v1.ClusterIPNone), named("virtual", "10.96.0.5")
	for name, c := range map[string]struct {
		versions []any
		want     bool
	}{
		"headless Service":            {[]any{headless}, false},
		"its endpoints":               {[]any{of("headless"), of("headless")}, false},
		"endpoints before a Service":  {[]any{of("later")}, false},
		"Service with an address":     {[]any{virtual}, true},
		"replaced by a headless one":  {[]any{virtual, headless}, true},
		"endpoints that move away":    {[]any{of("virtual"), of("headless")}, true},
		"deletion that was not shown": {[]any{cache.DeletedFinalStateUnknown{}}, true},
	} {
		if got := (objects{services: corelisters.NewServiceLister(known)}).matters(c.versions); got != c.want {
			t.Errorf("%s: matters = %v", name, got)
		}
	}
}
