package promises

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// operated is a group with two member clusters: home, a directory in its configuration, and east. The context c of the
// person's kubeconfig leads to east through a proxy, and east limits the life of tokens, as EKS does.
type operated struct {
	*serving
	east *apiserver.Server
}

// TestClusterCommandsSayWhatHappens consists of steps that build on each other.
func TestClusterCommandsSayWhatHappens(t *testing.T) {
	long(t)
	east := apiserver.StartWith(t, "--service-account-max-token-expiration=24h")
	east.InstallCRDs()
	east.InstallMCS()
	east.StartAccountControllers()
	fillEast(east)
	s := newServing(t)
	kubeconfig, home := filepath.Join(s.dir, "kubeconfig"), filepath.Join(s.dir, "home")
	save(t, kubeconfig, apiserver.Kubeconfig(east.AuthenticatingProxy(t)))
	setenv(t, "KUBECONFIG", kubeconfig)
	if err := os.Mkdir(home, 0o700); err != nil {
		t.Fatal(err)
	}
	save(t, filepath.Join(home, "all.yaml"), fmt.Sprintf(clusterManifests, "gw")+"---\n"+
		strings.NewReplacer("namespace: default", "namespace: shop", "name: shop, port", "name: api, port").
			Replace(importRoute))
	s.flags["cluster"] = "name=home,dir=" + home + ",status-dir=" + home + "-status"
	s.begin()
	s.up()
	for _, step := range []struct {
		name string
		do   func(operated)
	}{
		{"a cluster behind a proxy is added", operated.addsBehindProxy},
		{"a repeated add keeps its settings", operated.keepsSettings},
		{"a token that does not expire is replaced by the next add", operated.hasLastingToken},
		{"Envoys that have not connected are reported", operated.reportsUnconnected},
		{"pods that do not start are reported while others serve", operated.reportsStuck},
		{"a cluster of the configuration is paused", operated.pausesHome},
		{"edge replicas and voters are adapted", operated.adaptsWorkloads},
		{"their removal says what remains", operated.saysWhatRemains},
		{"narrowing says what ends", operated.narrows},
		{"a read-only cluster keeps no stale status", operated.becomesReadOnly},
		{"a removal says what ends", operated.removes},
	} {
		t.Run(step.name, func(t *testing.T) {
			own, server := *s, *east
			own.t, server.T = t, t
			step.do(operated{&own, &server})
		})
	}
}

// fillEast creates a Gateway and a route in each of two namespaces. Both routes use a Service in shop, which is
// exported.
func fillEast(east *apiserver.Server) {
	east.Apply(apiserver.GatewayPath("", "gatewayclasses", "fleetgate"), apiserver.GatewayClass)
	east.Apply("/api/v1/namespaces/shop", `{apiVersion: v1, kind: Namespace, metadata: {name: shop}}`)
	east.Apply("/api/v1/namespaces/shop/services/api",
		`{apiVersion: v1, kind: Service, metadata: {name: api}, spec: {ports: [{port: 8080}]}}`)
	east.Apply("/apis/multicluster.x-k8s.io/v1alpha1/namespaces/shop/serviceexports/api",
		`{apiVersion: multicluster.x-k8s.io/v1alpha1, kind: ServiceExport, metadata: {name: api}}`)
	east.Apply(apiserver.GatewayPath("shop", "referencegrants", "all"), `{apiVersion: gateway.networking.k8s.io/v1,
		kind: ReferenceGrant, metadata: {name: all}, spec: {to: [{group: "", kind: Service}],
		from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: default}]}}`)
	for _, namespace := range []string{"default", "shop"} {
		east.Apply(apiserver.GatewayPath(namespace, "gateways", "web"),
			strings.Replace(gatewayNamed("web"), `"default"`, `"`+namespace+`"`, 1))
		east.Apply(apiserver.GatewayPath(namespace, "httproutes", "app"), `{apiVersion: gateway.networking.k8s.io/v1,
			kind: HTTPRoute, metadata: {name: app}, spec: {parentRefs: [{name: web}],
			rules: [{backendRefs: [{namespace: shop, name: api, port: 8080}]}]}}`)
	}
}

// prints runs a command, and checks its exit code and that it prints each of texts, or not if that begins with "!".
func (o operated) prints(code int, command string, texts ...string) string {
	o.t.Helper()
	out, got := o.command(strings.Fields(command)...)
	if got != code {
		o.t.Errorf("fleetgate %s ends with %d, want %d:\n%s", command, got, code, tail(out, 2000))
	}
	o.has("the output of fleetgate "+command, out, texts...)
	return out
}

// has checks that a text contains each of parts, or not if that begins with "!". All white space is the same.
func (o operated) has(what, text string, parts ...string) {
	o.t.Helper()
	for _, part := range parts {
		if want, not := strings.CutPrefix(part, "!"); strings.Contains(strings.Join(strings.Fields(text), " "), want) == not {
			o.t.Errorf("want %q in %s:\n%s", part, what, tail(text, 2000))
		}
	}
}

// status returns the status of an object of east.
func (o operated) status(namespace, resource, name string) string {
	object := o.east.Read(apiserver.GatewayPath(namespace, resource, name))
	return object[max(0, strings.LastIndex(object, `"status":{`)):]
}

// hasAddress sets the address of a Gateway's load balancer, and waits until the Gateway and its route have a status.
func (o operated) hasAddress(namespace string) {
	o.t.Helper()
	o.east.WaitFor("the Service of the Envoys", func() bool {
		return o.east.Do("PATCH", "/api/v1/namespaces/"+namespace+"/services/web-fleetgate/status",
			"application/merge-patch+json", `{"status":{"loadBalancer":{"ingress":[{"ip":"192.0.2.7"}]}}}`, nil) == nil
	})
	o.east.WaitFor("the statuses", func() bool {
		return strings.Contains(o.status(namespace, "gateways", "web"), "192.0.2.7") &&
			strings.Contains(o.status(namespace, "httproutes", "app"), "no proxy")
	})
}

func (o operated) addsBehindProxy() {
	o.prints(1, "cluster add c --name east --yes", "name the API server itself with --api-server")
	o.prints(0, "cluster add c --name east --yes --api-server "+o.east.Host+" --certificates 127.0.0.1:2 --xds "+
		o.flags["xds-listen"], "its token is valid for 24 hours", "shortened to 86400 seconds", "!no replica answers",
		"It may", "its token has all permissions", "east is a member cluster", "it needs a GatewayClass")
}

func (o operated) keepsSettings() {
	xds := o.flags["xds-listen"]
	o.prints(0, "cluster add c --yes", "east is a member cluster", "server "+o.east.Host, "xDS "+xds,
		"certificates 127.0.0.1:2", "!changes;", "!are replaced", "keeps its permissions", "!It may")
	o.prints(0, "cluster add c --dry-run --xds 127.0.0.1:1", "xDS 127.0.0.1:1 (changes; was: "+xds+")",
		"certificates 127.0.0.1:2 token", "Its Envoys are replaced", "no replica answers at 127.0.0.1:1")
	o.prints(1, "cluster add c --yes --namespaces shop,wbe", "has no namespace wbe")
	o.prints(0, "cluster show east", o.east.Host, xds, "!wbe")
}

func (o operated) hasLastingToken() {
	tokens := func() int {
		return strings.Count(o.east.Read("/api/v1/namespaces/fleetgate-system/secrets"), `"name":"fleetgate-token-`)
	}
	first := o.prints(0, "cluster add c --yes --token-expires=false", "token does not expire (changes")
	o.prints(0, "cluster show east", "do not expire")
	o.prints(1, "cluster rotate east", "replace it with fleetgate cluster add")
	_, secret, _ := strings.Cut(first, "it is in Secret fleetgate-system/")
	secret, _, _ = strings.Cut(secret, "\n")
	o.prints(0, "cluster add c --yes", "its token does not expire")
	if err := o.east.Do("GET", "/api/v1/namespaces/fleetgate-system/secrets/"+secret, "", "", nil); err == nil ||
		tokens() != 1 {
		o.t.Errorf("there are %d tokens, and the first is not revoked: %v", tokens(), err)
	}
	o.prints(0, "cluster add c --yes --token-expires", "valid for 24 hours")
	if n := tokens(); n != 0 {
		o.t.Errorf("%d tokens that do not expire are left", n)
	}
}

// reportsUnconnected creates the pod of a fleet, with the status that a kubelet would give it.
func (o operated) reportsUnconnected() {
	const pod = "/api/v1/namespaces/shop/pods/stuck"
	o.east.Apply(pod, `{apiVersion: v1, kind: Pod, spec: {containers: [{name: envoy, image: fleetgate}]},
		metadata: {name: stuck, annotations: {fleetgate.io/gateway: web},
		labels: {app.kubernetes.io/managed-by: fleetgate, gateway.networking.k8s.io/gateway-name: web}}}`)
	o.east.Apply(pod+"/status", `{apiVersion: v1, kind: Pod, metadata: {name: stuck}, status: {phase: Running,
		containerStatuses: [{name: envoy, state: {running: {startedAt: "2020-01-01T00:00:00Z"}}}]}}`)
	o.says("pod shop/stuck of Gateway web runs, but has not connected", "status")
	out := o.prints(2, "cluster check east", "Envoy connections FAILED", "kubectl -n shop logs stuck", "permissions ok")
	for line := range strings.Lines(out) {
		if len(line) > 120+len("\n") {
			o.t.Errorf("a line has %d columns: %s", len(line)-1, line)
		}
	}
	o.east.Remove(pod + "?gracePeriodSeconds=0")
	o.says("!has not connected", "cluster", "check", "east")
}

func (o operated) reportsStuck() {
	pods := map[string]string{"old": `{phase: Running, conditions: [{type: Ready, status: "True"}]}`,
		"new": `{containerStatuses: [{name: envoy, state: {waiting: {reason: ErrImagePull}}}]}`}
	for name, status := range pods {
		pod := "/api/v1/namespaces/shop/pods/" + name
		o.east.Apply(pod, `{apiVersion: v1, kind: Pod, spec: {containers: [{name: envoy, image: fleetgate}]},
			metadata: {name: `+name+`, annotations: {fleetgate.io/gateway: web},
			labels: {app.kubernetes.io/managed-by: fleetgate, gateway.networking.k8s.io/gateway-name: web}}}`)
		o.east.Apply(pod+"/status", `{apiVersion: v1, kind: Pod, metadata: {name: `+name+`}, status: `+status+`}`)
	}
	o.says("shop/web is served, but not all its pods start: Kubernetes reports for Pod new: ErrImagePull", "status")
	for name := range pods {
		o.east.Remove("/api/v1/namespaces/shop/pods/" + name + "?gracePeriodSeconds=0")
	}
	o.says("!not all its pods start", "status")
}

func (o operated) pausesHome() {
	o.does("home is paused", "cluster", "pause", "home")
	save(o.t, filepath.Join(o.dir, "home", "later.yaml"), gatewayNamed("later"))
	o.prints(2, "status", "member cluster home is paused")
	o.prints(0, "cluster show home", "State Paused")
	o.east.Apply(apiserver.GatewayPath("default", "gateways", "meanwhile"), gatewayNamed("meanwhile"))
	o.says("meanwhile", "gateway", "list")
	o.east.Remove(apiserver.GatewayPath("default", "gateways", "meanwhile"))
	o.says("!meanwhile", "gateway", "list")
	o.prints(0, "gateway list", "!later")
	o.prints(0, "cluster resume home", "applied again")
	o.says("later", "gateway", "list")
	o.prints(1, "cluster pause north", `there is no member cluster "north"`)
}

func (o operated) adaptsWorkloads() {
	person, err := registration.Open(getenv(o.t, "KUBECONFIG"), "c")
	if err != nil {
		o.t.Fatal(err)
	}
	for _, c := range []struct{ command, set, service string }{
		{"cluster edge east", "fleetgate-edge", "fleetgate-edge"},
		{"cluster voter east", "fleetgate-east", "fleetgate-voter"},
	} {
		o.prints(1, c.command+" --toleration infra:Never", "the effect must be NoSchedule")
		o.prints(1, c.command+" --node-selector infra", "write it as KEY=VALUE")
		o.prints(0, c.command+" --image-pull-secret registry --storage-class gp3 --node-selector pool=1 "+
			"--toleration pool=1:NoSchedule,spot --service-annotation example.com/zones=a=1,b=2 --fixed-ids=false")
		manifests := o.prints(0, c.command)
		for d := range strings.SplitSeq(manifests, "\n---\n") {
			if strings.Contains(d, "\nkind: StatefulSet\n") || strings.Contains(d, "\nkind: Service\n") {
				if err := person.ApplyEdge(o.t.Context(), d); err != nil {
					o.t.Error(err)
				}
			}
		}
		set, _, _ := strings.Cut(o.east.Read("/apis/apps/v1/namespaces/fleetgate-system/statefulsets/"+c.set), `"status"`)
		o.has(c.set, set, `"imagePullSecrets":[{"name":"registry"}]`, `"storageClassName":"gp3"`, `"runAsNonRoot":true`,
			`"nodeSelector":{"pool":"1"}`, `{"key":"pool","operator":"Equal","value":"1","effect":"NoSchedule"}`,
			`{"key":"spot","operator":"Exists"}`, "!65532")
		o.has(c.service, o.east.Read("/api/v1/namespaces/fleetgate-system/services/"+c.service),
			`"example.com/zones":"a=1,b=2"`)
		o.prints(0, c.command+" --toleration= --fixed-ids", "!tolerations", "runAsUser: 65532", "gp3")
	}
	o.prints(0, "cluster upgrade east --yes --dry-run", "update StatefulSet fleetgate-system/fleetgate-edge")
	o.prints(0, "cluster voter east --address 192.0.2.9:17000")
	o.prints(0, "cluster voter east", "192.0.2.9:17000")
	o.prints(0, "cluster voter east --address=", "!192.0.2.9")
}

func (o operated) saysWhatRemains() {
	o.prints(0, "cluster edge east --remove", "delete pvc -l app.kubernetes.io/name=fleetgate-edge",
		"delete secret fleetgate-edge-keys")
	o.prints(0, "cluster voter east --remove", "left with 1 replica, and can then lose 0",
		"pvc/data-fleetgate-east-0 secret/fleetgate-keys")
}

func (o operated) narrows() {
	o.hasAddress("shop")
	o.hasAddress("default")
	o.prints(0, "cluster add c --name east --dry-run --fleets-in shop", "1 Gateway will be left with Envoys",
		"cannot connect: Gateway default/web", "!no longer be served")
	o.prints(0, "cluster add c --name east --yes --namespaces default", "1 Gateway and 1 route will no longer be served",
		"Gateway shop/web HTTPRoute shop/app", "2 routes will lose an object",
		"HTTPRoute default/app (Service shop/api) HTTPRoute shop/shop of cluster home (ServiceImport shop/api)")
	o.has("the Gateway's status", o.status("shop", "gateways", "web"), "!192.0.2.7", `!"True"`, "!no proxy",
		"no longer reads this namespace")
	o.has("the route's status", o.status("shop", "httproutes", "app"), `!"True"`, "!no proxy", "NotServed")
	o.has("the export", o.east.Read("/apis/multicluster.x-k8s.io/v1alpha1/namespaces/shop/serviceexports/api"),
		"NotServed")
	o.has("the status of a Gateway that is still served", o.status("default", "gateways", "web"), "192.0.2.7")
	o.prints(0, "cluster add c --name east --dry-run --fleets-in default", "scope namespaces default; fleets in default")

	o.prints(0, "cluster add c --name east --yes --namespaces shop", "Gateway default/web", "!no longer true")
	o.has("the status after a move to other namespaces", o.status("default", "gateways", "web"), "!192.0.2.7", "NotServed")
	o.hasAddress("shop")
	o.prints(0, "cluster add c --name east --yes --namespaces=", "scope all namespaces (changes; was: namespaces shop)")
	o.hasAddress("default")
}

func (o operated) becomesReadOnly() {
	o.prints(0, "cluster add c --name east --yes --read-only", "2 Gateways will be left with Envoys", "!no longer true")
	o.has("the Gateway's status", o.status("shop", "gateways", "web"), "192.0.2.7", "!no proxy", "NotReported")
	o.has("the route's status", o.status("shop", "httproutes", "app"), `"True","type":"Accepted"`, "!no proxy")
	o.prints(0, "cluster add c --name east --yes --read-only=false")
	o.hasAddress("shop")
}

func (o operated) removes() {
	o.says("shop", "route", "list", "--cluster", "east")
	o.prints(0, "cluster remove east --dry-run", "2 Gateways and 2 routes will no longer be served",
		"HTTPRoute shop/shop of cluster home (ServiceImport shop/api)", "load balancers")
	o.prints(0, "cluster remove east --yes --member-context c", "east is removed", "!notice")
	o.has("the Gateway's status", o.status("shop", "gateways", "web"), "!192.0.2.7", `!"True"`, "was removed")
	o.has("the route's status", o.status("shop", "httproutes", "app"), `!"True"`, "!no proxy", "was removed")
	o.has("the status of the GatewayClass", o.status("", "gatewayclasses", "fleetgate"), `!"True"`, "was removed")
}
