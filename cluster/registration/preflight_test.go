// SPDX-License-Identifier: Apache-2.0

package registration

import (
	"os"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
)

func TestPreflightKnowsTheSupportedVersions(t *testing.T) {
	for text, want := range map[string]bool{"v1.29.9": false, "v1.30.0-eks-036c24b": true, "v1.37.2+k3s1": true,
		"next": false} {
		if got := checkKubernetes(text); got.OK != want {
			t.Errorf("Kubernetes %s: %+v", text, got)
		}
	}
	type result struct{ ok, warning bool }
	failed, warning, supported := result{}, result{true, true}, result{ok: true}
	for text, want := range map[string]result{"": failed, "standard": failed, "v1.1.1 standard": failed,
		"v1.2.1 standard": warning, "v1.3.9 standard": warning, "v1.4.0 standard": supported,
		"v1.7.3 experimental": supported, "v1.8.0-rc.1 standard": warning, "v2.4.0 standard": failed} {
		if got := checkGatewayAPI(text, nil); (result{got.OK, got.Warning}) != want {
			t.Errorf("Gateway API %q: %+v", text, got)
		}
	}
}

func TestPreflightAsksForEveryKindOfAnInstallation(t *testing.T) {
	text, err := os.ReadFile("../../deploy/install.yaml")
	if err != nil {
		t.Fatal(err)
	}
	all, err := parse(slices.DeleteFunc(strings.Split(string(text), "\n---\n"),
		func(document string) bool { return !strings.Contains(document, "\nkind: ") }))
	if err != nil || len(all) == 0 {
		t.Fatalf("%d objects: %v", len(all), err)
	}
	for _, o := range all {
		resource, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind())
		if !slices.ContainsFunc(installerRights(Namespace), func(r Right) bool {
			return r.APIGroups[0] == resource.Group && slices.Contains(r.Resources, resource.Resource)
		}) {
			t.Errorf("installerRights lacks %s", resource)
		}
	}
}
