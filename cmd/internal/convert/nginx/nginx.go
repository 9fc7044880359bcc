// Package nginx converts Ingresses to Gateway API and Fleetgate objects. It follows the annotations, the ConfigMap and
// the defaults of ingress-nginx v1.15.
//
// It first builds the same model as ingress-nginx: a server for each host, with the locations of all Ingresses that
// name the host. Only this model shows which path wins, and which paths are regular expressions. Each Ingress then
// becomes routes and policies in its own namespace, and a ListenerSet for its certificates.
//
// kubernetes-sigs/ingress2gateway is not suitable as a library. Its model cannot express authentication, limits, or a
// path that must fail closed, so each Ingress would have to be read twice. Its single module also requires Helm, Istio,
// Kong and Envoy Gateway, with older versions of Kubernetes and the Gateway API.
package nginx

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

const ingressGroup = "networking.k8s.io"

// Origin describes ingress-nginx as a source for package convert: the kinds to read, and the conversion function.
var Origin = convert.Origin{Name: "ingress-nginx", Convert: convertIngresses, Kinds: []convert.Kind{
	{Group: ingressGroup, Version: "v1", Name: "Ingress", Resource: "ingresses"},
	{Group: ingressGroup, Version: "v1", Name: "IngressClass", Resource: "ingressclasses", Optional: true},
	{Version: "v1", Name: "Service", Resource: "services"},
	{Version: "v1", Name: "ConfigMap", Resource: "configmaps"},
	{Version: "v1", Name: "Namespace", Resource: "namespaces", Optional: true},
	{Group: "apps", Version: "v1", Name: "Deployment", Resource: "deployments", Optional: true},
	{Group: "apps", Version: "v1", Name: "DaemonSet", Resource: "daemonsets", Optional: true},
	{Group: "apps", Version: "v1", Name: "StatefulSet", Resource: "statefulsets", Optional: true},
	{Group: "autoscaling", Version: "v2", Name: "HorizontalPodAutoscaler", Resource: "horizontalpodautoscalers",
		Optional: true},
}}

// Map is a JSON object within an output manifest.
type Map = convert.Map

// conversion is the state of one run.
type conversion struct {
	convert.Options
	in             *convert.Input
	out            *convert.Result
	controller     *controller
	classes        []*ingressClass
	gateways       []*gateway
	skippedByClass map[string]int // number of Ingresses left out because their class is not known to be served
	nameCounts     map[string]int // how often each KIND/NAMESPACE/NAME was requested
	// sharedNames has two uses. addObjectOnce stores the name of each object that it has added, keyed by kind,
	// namespace, requested name and spec. addAuthKeepalive stores each authorization server's idle timeout, under keys
	// that start with "keepalive/".
	sharedNames map[string]string

	// streamSnippetOwner names an Ingress, or the ConfigMap, that has a stream-snippet which nginx may obey. It is used
	// in the report, and is "" if there is no such snippet.
	streamSnippetOwner string

	backendTLS      map[convert.Port]Map // the validation field of each port's BackendTLSPolicy
	servicePolicies convert.PortPolicies
}

// ingressClass holds the Ingresses of one class. Classes never share a Gateway, because one class is often internal,
// and must not become reachable at the address of a public one.
type ingressClass struct {
	name       string
	ingresses  []*ingress // oldest first; the older Ingress wins a conflict
	servers    map[string]*server
	serverList []*server // the values of servers, in order of creation
}

func convertIngresses(in *convert.Input, o convert.Options, out *convert.Result) error {
	c := &conversion{Options: o, in: in, out: out, nameCounts: map[string]int{}, sharedNames: map[string]string{},
		skippedByClass: map[string]int{},
		backendTLS:     map[convert.Port]Map{}, servicePolicies: convert.PortPolicies{}}
	pods, ambiguous := c.findWorkload()
	all, err := c.readIngresses(pods)
	switch {
	case err != nil:
		return err
	case ambiguous != nil && (len(all) > 0 || c.hasSkippedServedClass()):
		return ambiguous
	}
	c.reportSkippedClasses(len(all) > 0)
	if len(all) == 0 {
		return nil
	}
	if c.controller, err = c.readController(pods, all); err != nil {
		return err
	}
	all = c.dropIgnoredIngresses(all)
	c.groupByClass(all)
	for _, cl := range c.classes {
		cl.buildServers(c.controller.serverSnippet)
		c.assignGateways(cl)
	}
	c.assignStreams(all)
	c.writeClass()
	c.writeGateways()
	// Read all Ingresses first: every reason to deny requests must be known before the first route is written.
	for i, ing := range all {
		c.Progress.Step("reading annotations", i, len(all))
		c.readAnnotations(ing)
	}
	for _, cl := range c.classes {
		cl.propagateDenials()
	}
	for i, ing := range all {
		c.Progress.Step("converting Ingresses", i, len(all))
		c.writeIngress(ing)
	}
	for _, ing := range all {
		ing.reportAnnotations()
	}
	c.controller.reportConfigMapKeys()
	return nil
}

func (c *conversion) groupByClass(all []*ingress) {
	byName := map[string]*ingressClass{}
	for _, ing := range all {
		if byName[ing.className] == nil {
			byName[ing.className] = &ingressClass{name: ing.className, servers: map[string]*server{}}
			c.classes = append(c.classes, byName[ing.className])
		}
		ing.class, ing.controller, ing.inherited = byName[ing.className], c.controller, c.controller.settings
		if !ing.isCanary() {
			ing.readSnippets()
		}
		ing.class.ingresses = append(ing.class.ingresses, ing)
	}
	slices.SortFunc(c.classes, func(a, b *ingressClass) int { return strings.Compare(a.name, b.name) })
	for _, cl := range c.classes {
		slices.SortStableFunc(cl.ingresses, compareAge)
	}
}

// readAnnotations reads the annotations that affect the rules of an Ingress.
func (c *conversion) readAnnotations(ing *ingress) {
	if ing.isCanary() {
		return
	}
	c.denyUnconverted(ing)
	if len(ing.servers) == 0 {
		return
	}
	c.readAccessSettings(ing)
	c.readBackendProtocol(ing)
	c.readTraffic(ing)
	for _, s := range ing.servers {
		for _, l := range s.locationsOf[ing] {
			l.readRedirectOrRewrite()
			if _, overflows := s.requestEdits(l).modifierSettings(); overflows {
				ing.deny("headers", "a filter cannot remove so many, so clients could forge some. Set fewer")
			}
		}
	}
}

// uniqueName returns a name that no other output object of the same kind and namespace has.
func (c *conversion) uniqueName(kind, namespace string, parts ...string) string {
	base := cmp.Or(convert.Name(parts...), "ingress")
	key := kind + "/" + namespace + "/"
	name := base
	for c.nameCounts[key+name] > 0 {
		c.nameCounts[key+base]++
		name = convert.Name(base, strconv.Itoa(c.nameCounts[key+base]))
	}
	c.nameCounts[key+name] = 1
	return name
}

// addObjectOnce adds an object to the output and returns its name. A later call with the same kind, namespace, name and
// spec reuses that object.
func (c *conversion) addObjectOnce(from *convert.Notes, apiVersion, kind, namespace, name string, spec Map) string {
	key := kind + "/" + namespace + "/" + name + "/" + fingerprint(spec)
	if c.sharedNames[key] == "" {
		c.sharedNames[key] = c.uniqueName(kind, namespace, name)
		from.Add(convert.New(apiVersion, kind, namespace, c.sharedNames[key], spec))
	}
	return c.sharedNames[key]
}

// addReferenceGrant adds a ReferenceGrant that lets objects of one kind and namespace refer to an object in another
// namespace.
func (c *conversion) addReferenceGrant(notes *convert.Notes, fromKind, fromNamespace, kind, namespace, name string) {
	if fromNamespace == namespace {
		return
	}
	group := convert.GatewayGroup
	if fromKind == "AccessPolicy" {
		group = convert.FleetgateGroup
	}
	c.addObjectOnce(notes, convert.GatewayAPI, "ReferenceGrant", namespace, name+"-from-"+fromNamespace, Map{
		"from": []Map{{"group": group, "kind": fromKind, "namespace": fromNamespace}},
		"to":   []Map{{"group": "", "kind": kind, "name": name}}})
}

// fingerprint returns a string that is the same for equal values. It relies on fmt sorting the keys of maps.
func fingerprint(value any) string { return fmt.Sprintf("%#v", value) }

// splitList returns the distinct, non-empty items of a comma-separated list.
func splitList(list string) (items []string) {
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			items = append(items, item)
		}
	}
	return distinct(items)
}

// distinct returns the items without duplicates, in their original order.
func distinct[T comparable](all []T) (out []T) {
	seen := map[T]bool{}
	for _, item := range all {
		if !seen[item] {
			seen[item], out = true, append(out, item)
		}
	}
	return out
}

// splitNamespacedName splits NAMESPACE/NAME. For a bare NAME, it returns the given namespace.
func splitNamespacedName(ref, namespace string) (_, name string) {
	if namespace, name, ok := strings.Cut(ref, "/"); ok {
		return namespace, name
	}
	return namespace, ref
}
