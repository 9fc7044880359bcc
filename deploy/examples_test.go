// SPDX-License-Identifier: Apache-2.0

package deploy_test

import (
	"fmt"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// admitsOnlySolvers tests the admission policy of examples/cert-manager.
func (o operator) admitsOnlySolvers(server *apiserver.Server) {
	server.InstallCRDs()
	o.run("kubectl apply -f examples/cert-manager/only-solvers.yaml")
	o.run("kubectl create namespace acme")
	denies := func(user, namespace, parent string) bool {
		create := o.command("kubectl create --dry-run=server -f - --as-group system:masters --as " + user)
		create.Stdin = strings.NewReader(fmt.Sprintf(`{"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute",
			"metadata": {"name": "r", "namespace": %q}, "spec": {"parentRefs": [%s]}}`, namespace, parent))
		out, err := create.CombinedOutput()
		if err != nil && !strings.Contains(string(out), "attach the route to your ListenerSet") {
			o.Fatalf("%v: %s", err, out)
		}
		return err != nil
	}
	const gateway = `{"name": "public", "namespace": "default"}`
	server.WaitFor("the policy to deny a tenant's route", func() bool { return denies("ana", "acme", gateway) })
	for _, c := range [][3]string{{"system:serviceaccount:cert-manager:cert-manager", "acme", gateway},
		{"ana", "acme", `{"kind": "ListenerSet", "name": "web"}`}, {"ana", "default", gateway}} {
		if denies(c[0], c[1], c[2]) {
			o.Errorf("%s may not attach a route in %s to %s", c[0], c[1], c[2])
		}
	}
}
