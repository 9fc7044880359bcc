// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/deploy"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// TestServerSideApplyEndsAnEmergency applies "global: {}" to a policy that was written under the CRD of an earlier
// release, and to one that was written under the present CRD.
func TestServerSideApplyEndsAnEmergency(t *testing.T) {
	t.Parallel()
	d := downgrade{apiserver.Start(t)}
	text, _ := deploy.CRDs.ReadFile("crds/fleetgate.io_" + access.resource + ".yaml")
	crd, path := string(text), "/apis/"+crdGroup+"/v1/customresourcedefinitions/"+access.definition()
	spec := func(global string) string {
		return `"spec":{"global":` + global + `,"addresses":{"deny":["192.0.2.1"]}}`
	}
	d.Apply(path, strings.ReplaceAll(crd, "x-kubernetes-map-type: atomic", "x-kubernetes-map-type: granular"))
	d.apply("earlier", spec(`{"emergency":true}`))
	end := func(name string) error {
		return d.Do("PATCH", d.path(name)+"?fieldManager=somebody", "application/apply-patch+yaml",
			`{"apiVersion":"fleetgate.io/v1alpha1","kind":"AccessPolicy","metadata":{"name":"`+name+`"},`+spec("{}")+"}", nil)
	}
	if end("earlier") == nil {
		t.Fatal("this API server accepts the edit with the earlier CRD too, so the test would prove nothing")
	}
	d.Apply(path, crd)
	d.WaitFor("the emergency ends", func() bool { return end("earlier") == nil })
	d.apply("present", spec(`{"emergency":true,"soakSeconds":0}`))
	if err := end("present"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"earlier", "present"} {
		if !d.shows(name, "spec.global") || d.shows(name, "spec.global.emergency") {
			t.Errorf("the policy is %s", d.Read(d.path(name)))
		}
	}
}
