// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"

	"github.com/fleetgate/fleetgate/cluster/pki"
)

// routeWithNotices has a Service with fields that proxies ignore. One of its ports is verified with a CA bundle, whose
// text is the argument.
const routeWithNotices = `
{apiVersion: v1, kind: ConfigMap, metadata: {name: noticed}, data: {ca.crt: %q}}
---
{apiVersion: v1, kind: Service, metadata: {name: noticed}, spec: {selector: {app: nginx},
  sessionAffinity: ClientIP, internalTrafficPolicy: Local,
  ports: [{name: plain, port: 80}, {name: secure, port: 443, appProtocol: example.com/pages}]}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: BackendTLSPolicy, metadata: {name: noticed}, spec: {
  targetRefs: [{group: "", kind: Service, name: noticed, sectionName: secure}],
  validation: {hostname: noticed.example, caCertificateRefs: [{group: "", kind: ConfigMap, name: noticed}]}}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: noticed}, spec: {
  parentRefs: [{name: nginx-gateway}], hostnames: [noticed.example],
  rules: [{backendRefs: [{name: noticed, port: 80}]},
    {matches: [{path: {value: /secure}}], backendRefs: [{name: noticed, port: 443}]}]}}`

// createRouteWithNotices creates a route whose records have the fields for notices and warnings that the finished
// upgrade allows. The Gateway verifies clients with the same CA bundle, so the bundle gets a record of its own.
func (u *upgrade) createRouteWithNotices() {
	authority, err := pki.NewAuthority(u.TempDir(), "backends")
	u.must(err)
	bundle, err := os.ReadFile(authority.CertFile())
	u.must(err)
	const damagedBlock = "-----BEGIN X509 CRL-----\n?\n-----END X509 CRL-----\n"
	u.appliesEverywhere(fmt.Sprintf(routeWithNotices, string(bundle)+damagedBlock))
	for _, y := range u.yards {
		y.kubectl("patch", "gtw/nginx-gateway", "--type=merge", "-p", `{"spec": {"tls": {"frontend": {"default":
			{"validation": {"caCertificateRefs": [{"group": "", "kind": "ConfigMap", "name": "noticed"}]}}}}}}`)
		y.wait("gtw/nginx-gateway", "condition=Programmed")
		y.kubectl("wait", "backendtlspolicy/noticed", patience,
			`--for=jsonpath={.status.ancestors[0].conditions[?(@.type=="Accepted")].status}=True`)
		y.eventually("the route with notices", y.address, "noticed.example", isWelcome)
	}
}
