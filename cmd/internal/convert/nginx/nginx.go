// Package nginx converts Ingresses, with the annotations, the ConfigMap and the defaults of ingress-nginx v1.15.
//
// It first builds what ingress-nginx builds: a server for each host, with the locations of all Ingresses that name it.
// Only there can it be seen which path wins, and which paths are regular expressions. Then each Ingress becomes routes
// and policies in its own namespace, and a ListenerSet for its certificates.
//
// kubernetes-sigs/ingress2gateway does not serve as a library. Its model has no place for authentication, limits or a
// path that must deny, so each Ingress would have to be read twice. And its one module requires Helm, Istio, Kong and
// Envoy Gateway, with older versions of Kubernetes and the Gateway API.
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

// Origin converts from ingress-nginx.
var Origin = convert.Origin{Name: "ingress-nginx", Convert: run, Kinds: []convert.Kind{
	{Group: ingressGroup, Version: "v1", Name: "Ingress", Resource: "ingresses"},
	{Group: ingressGroup, Version: "v1", Name: "IngressClass", Resource: "ingressclasses", Optional: true},
	{Version: "v1", Name: "Service", Resource: "services"},
	{Version: "v1", Name: "ConfigMap", Resource: "configmaps"},
	{Version: "v1", Name: "Namespace", Resource: "namespaces", Optional: true},
	{Group: "apps", Version: "v1", Name: "Deployment", Resource: "deployments", Optional: true},
	{Group: "apps", Version: "v1", Name: "DaemonSet", Resource: "daemonsets", Optional: true},
}}

// Map is a part of an object of the output.
type Map = convert.Map

// conversion is the state of one run.
type conversion struct {
	convert.Options
	in         *convert.Input
	out        *convert.Result
	controller *controller
	classes    []*class
	gateways   []*gateway
	skipped    map[string]int    // the number of Ingresses of each class that nothing shows to be the controller's
	taken      map[string]int    // how often KIND/NAMESPACE/NAME was asked for
	shared     map[string]string // names of the objects that Ingresses share, by what they are for

	streamSnippet string // an object whose stream-snippet nginx may obey, or ""

	backendTLS      map[convert.Port]Map // the validation of its BackendTLSPolicy
	servicePolicies convert.PortPolicies
}

// class holds the Ingresses of one class. Classes never share a Gateway, because one is often internal.
type class struct {
	name      string
	ingresses []*ingress // the oldest first, which wins conflicts
	servers   map[string]*server
	hosts     []*server // in the order of their creation
}

func run(in *convert.Input, o convert.Options, out *convert.Result) error {
	c := &conversion{Options: o, in: in, out: out, taken: map[string]int{}, shared: map[string]string{},
		skipped:    map[string]int{},
		backendTLS: map[convert.Port]Map{}, servicePolicies: convert.PortPolicies{}}
	pods, ambiguous := c.findWorkload()
	all, err := c.readIngresses(pods)
	switch {
	case err != nil:
		return err
	case ambiguous != nil && (len(all) > 0 || c.skipsServed()):
		return ambiguous
	}
	c.reportSkipped(len(all) > 0)
	if len(all) == 0 {
		return nil
	}
	if c.controller, err = c.readController(pods, all); err != nil {
		return err
	}
	all = c.withoutIgnored(all)
	c.groupByClass(all)
	for _, cl := range c.classes {
		cl.buildServers(c.controller.inServers)
		c.assignGateways(cl)
	}
	c.assignStreams(all)
	c.writeGateways()
	for i, ing := range all { // all reasons to deny must be known before the first route is written
		c.Progress.Step("reading annotations", i, len(all))
		c.readAnnotations(ing)
	}
	for _, cl := range c.classes {
		cl.spreadDenials()
	}
	for i, ing := range all {
		c.Progress.Step("converting Ingresses", i, len(all))
		c.writeIngress(ing)
	}
	for _, ing := range all {
		ing.report()
	}
	c.controller.report()
	return nil
}

func (c *conversion) groupByClass(all []*ingress) {
	byName := map[string]*class{}
	for _, ing := range all {
		if byName[ing.className] == nil {
			byName[ing.className] = &class{name: ing.className, servers: map[string]*server{}}
			c.classes = append(c.classes, byName[ing.className])
		}
		ing.class, ing.controller, ing.inherited = byName[ing.className], c.controller, c.controller.settings
		if !ing.isCanary() {
			ing.readSnippets()
		}
		ing.class.ingresses = append(ing.class.ingresses, ing)
	}
	slices.SortFunc(c.classes, func(a, b *class) int { return strings.Compare(a.name, b.name) })
	for _, cl := range c.classes {
		slices.SortStableFunc(cl.ingresses, compareAge)
	}
}

// readAnnotations reads what the annotations of an Ingress ask of its rules.
func (c *conversion) readAnnotations(ing *ingress) {
	if ing.isCanary() {
		return
	}
	c.denyUnconverted(ing)
	if len(ing.servers) == 0 {
		return
	}
	c.readAccess(ing)
	c.readBackendProtocol(ing)
	c.readTraffic(ing)
	for _, s := range ing.servers {
		for _, l := range s.locationsOf[ing] {
			l.readTarget()
			if _, overflows := s.requestEdits(l).modifier(); overflows {
				ing.deny("headers", "a filter cannot remove so many, so clients could forge some. Set fewer")
			}
		}
	}
}

// name returns a name that no other object of the kind has in the output.
func (c *conversion) name(kind, namespace string, parts ...string) string {
	base := cmp.Or(convert.Name(parts...), "ingress")
	key := kind + "/" + namespace + "/"
	name := base
	for c.taken[key+name] > 0 {
		c.taken[key+base]++
		name = convert.Name(base, strconv.Itoa(c.taken[key+base]))
	}
	c.taken[key+name] = 1
	return name
}

// once adds an object unless the namespace has one with the same spec, and returns its name.
func (c *conversion) once(from *convert.Notes, apiVersion, kind, namespace, name string, spec Map) string {
	key := kind + "/" + namespace + "/" + name + "/" + fingerprint(spec)
	if c.shared[key] == "" {
		c.shared[key] = c.name(kind, namespace, name)
		from.Add(convert.New(apiVersion, kind, namespace, c.shared[key], spec))
	}
	return c.shared[key]
}

// grant lets a kind of one namespace refer to an object of another.
func (c *conversion) grant(notes *convert.Notes, fromKind, fromNamespace, kind, namespace, name string) {
	if fromNamespace == namespace {
		return
	}
	group := convert.GatewayGroup
	if fromKind == "AccessPolicy" {
		group = convert.FleetgateGroup
	}
	c.once(notes, convert.GatewayAPI, "ReferenceGrant", namespace, name+"-from-"+fromNamespace, Map{
		"from": []Map{{"group": group, "kind": fromKind, "namespace": fromNamespace}},
		"to":   []Map{{"group": "", "kind": kind, "name": name}}})
}

// fingerprint returns a text that is equal for equal values. fmt sorts the keys of maps.
func fingerprint(value any) string { return fmt.Sprintf("%#v", value) }

// split returns the items of a list with commas.
func split(list string) (items []string) {
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			items = append(items, item)
		}
	}
	return distinct(items)
}

// distinct leaves out repetitions, and keeps the order.
func distinct[T comparable](all []T) (out []T) {
	seen := map[T]bool{}
	for _, item := range all {
		if !seen[item] {
			seen[item], out = true, append(out, item)
		}
	}
	return out
}

// qualified splits NAMESPACE/NAME. A NAME alone is in the given namespace.
func qualified(ref, namespace string) (_, name string) {
	if namespace, name, ok := strings.Cut(ref, "/"); ok {
		return namespace, name
	}
	return namespace, ref
}
