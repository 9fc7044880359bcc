// SPDX-License-Identifier: Apache-2.0

package registration

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cluster/scope"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// findsLeftovers starts in a member cluster. Then it is one where an installation in the namespace gateways was deleted
// while no replica ran.
func (c upgraded) findsLeftovers() {
	const (
		accountPath = "/api/v1/namespaces/gateways/serviceaccounts/fleetgate"
		bindingPath = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/fleetgate-release"
	)
	classPath := apiserver.GatewayPath("", "gatewayclasses", "held")
	c.s.InstallCRDs()
	_, err := c.p.Apply(c.Context(), scope.Scope{})
	c.must(err)
	c.s.Apply("/api/v1/namespaces/gateways", `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"gateways"}}`)
	c.s.Apply(accountPath, `{"apiVersion":"v1","kind":"ServiceAccount","metadata":{"name":"fleetgate",
		"finalizers":["fleetgate.io/holds-gatewayclasses","example.com/other"]}}`)
	c.s.Apply(bindingPath, `{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"ClusterRoleBinding",
		"metadata":{"name":"fleetgate-release","finalizers":["fleetgate.io/holds-gatewayclasses"]},
		"roleRef":{"apiGroup":"rbac.authorization.k8s.io","kind":"ClusterRole","name":"fleetgate-release"},
		"subjects":[{"kind":"ServiceAccount","name":"fleetgate","namespace":"gateways"}]}`)
	for name, controller := range map[string]string{"held": "fleetgate.io/gatewayclass-controller",
		"theirs": "example.com/other"} {
		c.s.Apply(apiserver.GatewayPath("", "gatewayclasses", name), fmt.Sprintf(`{"kind":"GatewayClass",
			"apiVersion":"gateway.networking.k8s.io/v1","spec":{"controllerName":%q},
			"metadata":{"name":%q,"finalizers":["gateway-exists-finalizer.gateway.networking.k8s.io"]}}`, controller, name))
	}
	leftovers := func() []Point {
		points, _ := c.p.Preflight(c.Context(), Namespace, "")
		return slices.DeleteFunc(points, func(p Point) bool { return p.What != "leftover" })
	}
	points, _ := c.p.Preflight(c.Context(), Namespace, "")
	if text := fmt.Sprint(points); len(leftovers()) > 0 || strings.Contains(text, "theirs") ||
		!strings.Contains(text, "patch gatewayclass held") || !strings.Contains(text, " fleetgate-member") {
		c.Errorf("in a member cluster: %s", text)
	}
	bindings, err := c.p.fleetgateBindings(c.Context())
	c.must(err)
	for _, b := range bindings {
		if b.GetName() != finalizerCleanupBindingName {
			c.must(c.p.client.Resource(b.GroupVersionKind().GroupVersion().WithResource(strings.ToLower(b.GetKind())+"s")).
				Namespace(b.GetNamespace()).Delete(c.Context(), b.GetName(), metav1.DeleteOptions{}))
		}
	}
	if found := leftovers(); len(Failed(found)) > 0 || !strings.Contains(fmt.Sprint(found),
		" "+finalizerCleanupBindingName) {
		c.Errorf("after an uninstall: %v", found)
	}

	for _, at := range []string{accountPath, bindingPath, classPath} {
		c.must(c.s.Do("DELETE", at, "", "", nil))
	}
	stuck := Failed(leftovers())
	if len(stuck) != 3 {
		c.Fatalf("after the deletions: %+v", stuck)
	}
	for i, fix := range []struct{ path, command string }{{bindingPath, "patch clusterrolebinding fleetgate-release"},
		{accountPath, "-n gateways patch serviceaccount fleetgate"}, {classPath, "patch gatewayclass held"}} {
		_, patch, found := strings.Cut(stuck[i].Remedy, fix.command+" --type merge -p '")
		if !found {
			c.Fatalf("the remedy is %s, want %s", stuck[i].Remedy, fix.command)
		}
		c.must(c.s.Do("PATCH", fix.path, "application/merge-patch+json", strings.TrimSuffix(patch, "'"), nil))
	}
	if left := Failed(leftovers()); len(left) > 0 || !strings.Contains(c.s.Read(accountPath), "example.com/other") {
		c.Errorf("after the remedies: %+v, and the account is %s", left, c.s.Read(accountPath))
	}
}

// findsClass needs the class "theirs" of findsLeftovers.
func (c upgraded) findsClass() {
	for controller, want := range map[string]string{"example.com/other": "theirs",
		"fleetgate.io/gatewayclass-controller": "none has the controllerName fleetgate.io/"} {
		got := CheckClass(c.Context(), c.p.config, []string{controller})
		if got.OK != (want == "theirs") || !strings.HasPrefix(got.Detail, want) {
			c.Errorf("for %s: %+v", controller, got)
		}
	}
}
