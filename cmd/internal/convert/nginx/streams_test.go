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

func TestUnwatchedServicesStayClosed(t *testing.T) {
	with := func(flags, tcp string) string {
		return installation{flags: flags, tcp: `"5432": "` + tcp + `/db:80"`, ports: "{port: 5432}"}.String() +
			strings.NewReplacer("shop", "edge", "a.example", "b.example").Replace(plainIngress("")) + plainIngress("")
	}
	const edge, fallback = "--watch-namespace=edge", ", --default-backend-service="
	expect(t, map[string]expectation{
		"a watched stream":       {with(edge, "edge"), "kind: TCPRoute", ""},
		"another stream":         {with(edge, "shop"), "does not watch the namespace shop", "kind: TCPRoute"},
		"an unwatched ConfigMap": {with("--watch-namespace=shop", "shop"), "namespace edge", "kind: TCPRoute"},
		"an unknown namespace":   {with(`"--watch-namespace=$(A)"`, "edge"), "does not tell", "kind: TCPRoute"},
		"a watched default":      {with(edge+fallback+"edge/db", "edge"), "name: edge-default\n", ""},
		"another default":        {with(edge+fallback+"shop/db", "edge"), "namespace shop", "name: edge-default\n"},
	})
}

func TestAHostPortOnOneAddressStaysClosed(t *testing.T) {
	with := func(web, db string) string {
		return installation{tcp: `"5432": "shop/db:80"`, hostPorts: "{containerPort: 80, " + web +
			"}, {containerPort: 5432, hostPort: 5432, " + db + "}"}.String() + plainIngress("")
	}
	expect(t, map[string]expectation{
		"all addresses":   {with("hostPort: 80", "hostIP: 0.0.0.0"), "port: 5432, hostPort: 5432}", ""},
		"its route":       {with("hostPort: 80", "hostIP: 0.0.0.0"), "kind: TCPRoute", "NodePort"},
		"of a stream":     {with("hostPort: 80", "hostIP: 127.0.0.1"), "{port: 80, hostPort: 80}", "port: 5432"},
		"of HTTP":         {with("hostPort: 80, hostIP: 10.0.0.1", ""), "type: ClusterIP", "hostPorts:"},
		"no port of HTTP": {with("", ""), "type: ClusterIP", "hostPorts:"},
	})
}

func TestThePROXYHeaderReachesNoOtherUserOfAPort(t *testing.T) {
	with := func(i installation, service, annotation string) string {
		i.tcp, i.ports = `"25": "shop/`+service+`:80::PROXY", `+i.tcp, "{port: 25}, {port: 26}"
		if annotation != "" {
			annotation = annotationPrefix + annotation
		}
		return i.String() + plainIngress(annotation)
	}
	const header, shared = "proxyProtocol: V1", "uses its port without the PROXY header"
	var none installation
	expect(t, map[string]expectation{
		"alone":           {with(none, "db", ""), header, shared},
		"both with it":    {with(installation{tcp: `"26": "shop/db:main::PROXY"`}, "db", ""), header, shared},
		"a stream":        {with(installation{tcp: `"26": "shop/db:main"`}, "db", ""), shared, header},
		"an Ingress":      {with(none, "web", ""), shared, header},
		"a login":         {with(none, "db", "auth-url: 'http://db.shop.svc/a'"), shared, header},
		"a mirror":        {with(none, "db", "mirror-target: 'http://db.shop.svc$request_uri'"), shared, header},
		"a global login":  {with(installation{data: "global-auth-url: 'http://db.shop/'"}, "db", ""), shared, header},
		"default backend": {with(installation{flags: "--default-backend-service=shop/db"}, "db", ""), shared, header},
	})
}

func TestStreamsBeyondTheLimitOfListenersAreOneCause(t *testing.T) {
	i := installation{flags: "--default-ssl-certificate=infra/tls"}
	for port := 5000; port < 5070; port++ {
		i.tcp += fmt.Sprintf(`"%d": "shop/db:80", `, port)
		i.ports += fmt.Sprintf("{port: %d}, ", port)
	}
	text := i.String() + plainIngress("")
	manifests := converted(t, text, nil).Manifests
	translates(t, manifests)
	if got := strings.Count(string(manifests), "kind: TCPRoute"); got != 62 {
		t.Errorf("%d streams are served, want 62", got)
	}
	all := strings.Join(overviewOf(t, text), "\n")
	if strings.Count(all, "not served") != 1 || !strings.Contains(all, "5062 and 7 more: it is not served") {
		t.Errorf("the overview is\n%s", all)
	}
}
