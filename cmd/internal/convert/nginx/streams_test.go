// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// installation is an ingress-nginx in the namespace edge. Its fields are items of lists and maps in YAML.
type installation struct {
	flags, data, tcp, udp string
	ports                 string // those of its Service, apart from 80 and 443
	hostPorts             string // with these, it has no Service
}

func (i installation) String() string {
	text := fmt.Sprintf(`---
{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: edge, name: nginx}, spec: {template: {
  metadata: {labels: {app: nginx}}, spec: {containers: [{ports: [%s], args: [/nginx-ingress-controller,
    --configmap=edge/nginx, --tcp-services-configmap=edge/tcp, --udp-services-configmap=edge/udp, %s]}]}}}}
`, i.hostPorts, i.flags) + configMapText("edge", "nginx", i.data) + configMapText("edge", "tcp", i.tcp) +
		configMapText("edge", "udp", i.udp)
	for _, service := range []string{"edge, name: db", "shop, name: db", "shop, name: web"} {
		text += "---\n{apiVersion: v1, kind: Service, metadata: {namespace: " + service +
			"}, spec: {ports: [{name: main, port: 80}]}}\n"
	}
	if i.hostPorts != "" {
		return text
	}
	return text + "---\n{apiVersion: v1, kind: Service, metadata: {namespace: edge, name: nginx}, spec: {type: " +
		"LoadBalancer, selector: {app: nginx}, ports: [{port: 80}, {port: 443}, " + i.ports + "]}}\n"
}

// expectation is a text that the manifests and the report must have, and one that they must not have.
type expectation struct{ in, has, lacks string }

func expect(t *testing.T, cases map[string]expectation) {
	t.Helper()
	for name, c := range cases {
		result := converted(t, c.in, nil)
		translates(t, result.Manifests)
		out := string(result.Manifests) + reportOf(t, result)
		if !strings.Contains(out, c.has) || c.lacks != "" && strings.Contains(out, c.lacks) {
			t.Errorf("%s: want %q and no %q in\n%s", name, c.has, c.lacks, out)
		}
	}
}

func reportOf(t *testing.T, result *convert.Result) string {
	var report strings.Builder
	if err := result.WriteReport(&report); err != nil {
		t.Fatal(err)
	}
	return report.String()
}

func TestAStreamSnippetClosesAllStreams(t *testing.T) {
	const snippet = `stream-snippet: "allow 10.0.0.0/8; deny all;"`
	with := func(data, annotations string) string {
		return installation{data: data, tcp: `"5432": "shop/db:80"`, udp: `"53": "shop/dns:53"`,
			ports: "{port: 5432}, {port: 53, protocol: UDP}"}.String() + plainIngress(annotations)
	}
	const closed, own = "stream-snippet of Ingress shop/web", annotationPrefix + snippet
	expect(t, map[string]expectation{
		"of an Ingress":    {with("", own), closed, "PRoute\nmetadata:\n  name: d"},
		"of a canary":      {with("", own+", "+annotationPrefix+"canary: true"), closed, "kind: TCPRoute"},
		"of the ConfigMap": {with(snippet, ""), "stream-snippet of the ConfigMap", "kind: UDPRoute"},
		"that is ignored":  {with("allow-snippet-annotations: false", own), "kind: TCPRoute", closed},
		"of an Ingress that is left out": {strings.Replace(with("", own), "name: web, annotations",
			`name: web, labels: {acme.cert-manager.io/http01-solver: "true"}, annotations`, 1) +
			strings.Replace(plainIngress(""), "name: web,", "name: other,", 1), closed, "kind: TCPRoute"},
	})
}
