// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// hostRoute is a route to the example's application, for the host NAME.example.com.
const hostRoute = `
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: %[1]s, labels: {lab: closed}}
spec:
  parentRefs: [{name: nginx-gateway}]
  hostnames: [%[1]s.example.com]
  rules: [{backendRefs: [{name: nginx-service, port: 8080}]}]
---
`

// officeOnly admits no address of the lab to the route "office".
const officeOnly = `
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: office, labels: {lab: closed}}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: office}]
  addresses: {allow: [192.0.2.0/24]}
---
`

// staysClosed: a protected route denies requests although all replicas restart without being able to read its policy.
// Each time, the answer of a new route shows that the restarted replicas have compiled the namespace.
func staysClosed(b bench) {
	const crd = "crd/accesspolicies.fleetgate.io"
	address := b.address("nginx-gateway") + ":9090"
	answers := func(route string, code int) {
		b.Helper()
		b.eventually(fmt.Sprint(route, " answers ", code), address, route+".example.com",
			func(r *http.Response, _ string, err error) bool { return err == nil && r.StatusCode == code })
	}
	stillDenied := func(when string) {
		b.Helper()
		r, body, err := b.curl(b.Context(), address, "office.example.com")
		if err != nil || r.StatusCode != http.StatusForbidden {
			b.Errorf("%s, the protected route answers %.100q, %v", when, body, err)
		}
	}
	b.appliesText(officeOnly + fmt.Sprintf(hostRoute, "office"))
	answers("office", http.StatusForbidden)

	rules := strings.Split(b.kubectl("get", "clusterrole/fleetgate-member", "-o",
		`jsonpath={range .rules[*]}{.resources[0]}{"\n"}{end}`), "\n")
	first := fmt.Sprintf(`"path": "/rules/%d/resources/0"`, slices.Index(rules, "accesspolicies"))
	b.kubectl("patch", "clusterrole/fleetgate-member", "--type=json", "-p", `[{"op": "remove", `+first+`}]`)
	b.killed("fleetgate-system/fleetgate-*")
	b.appliesText(fmt.Sprintf(hostRoute, "new"))
	answers("new", http.StatusInternalServerError)
	stillDenied("without the permission to read policies")

	b.kubectl("delete", crd, patience)
	b.killed("fleetgate-system/fleetgate-*")
	b.appliesText(fmt.Sprintf(hostRoute, "newer"))
	answers("newer", http.StatusOK) // it cannot have a policy
	stillDenied("without the CRD")

	b.kubectl("patch", "clusterrole/fleetgate-member", "--type=json", "-p",
		`[{"op": "add", `+first+`, "value": "accesspolicies"}]`)
	b.kubectl("apply", "--server-side", "-f", deploy+"crds/fleetgate.io_accesspolicies.yaml")
	b.wait(crd, "condition=Established")
	b.appliesText(strings.Replace(officeOnly, "192.0.2.0/24", "0.0.0.0/0", 1))
	answers("office", http.StatusOK)
	answers("new", http.StatusOK)
	b.kubectl("delete", "httproutes,accesspolicies", "-l", "lab=closed")
}
