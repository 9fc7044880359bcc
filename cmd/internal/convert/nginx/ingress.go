package nginx

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

const (
	annotationPrefix        = "nginx.ingress.kubernetes.io/"
	legacyAnnotationPrefix  = "ingress.kubernetes.io/"
	classAnnotation         = "kubernetes.io/ingress.class"
	defaultIngressClassName = "nginx"
)

// ingress holds an Ingress and the configuration that its annotations ask for.
type ingress struct {
	*settings
	object                 convert.Object
	namespace, name        string
	created                time.Time // zero if the manifest has no creationTimestamp, as is usual in files
	spec                   networkingv1.IngressSpec
	otherAnnotations       map[string]string // annotations without the prefix of ingress-nginx
	className              string
	hasExplicitClass       bool // the Ingress names its class
	isClassKnownToBeServed bool // an IngressClass or the controller's flags show that ingress-nginx serves the class

	controller     *controller
	snippets       []snippet // its configuration-snippet, and the ConfigMap's location-snippet
	serverSnippet  snippet
	class          *ingressClass
	servers        []*server   // servers of its hosts and their aliases
	tlsListeners   []*listener // listeners for its certificates
	httpListeners  []*listener // listeners on port 80 that carry its external-dns target
	access         accessSettings
	usesGRPCRoute  bool
	traffic        trafficSettings
	denyPolicyName string // name of the AccessPolicy that denies its paths
}

// readIngresses returns the Ingresses to convert, sorted by namespace and name.
func (c *conversion) readIngresses(w workload) ([]*ingress, error) {
	var all []*ingress
	annotated := map[string]bool{} // the classes that have an Ingress with ingress-nginx annotations
	fallback, _ := c.defaultClass()
	for _, o := range slices.Concat(c.in.All(ingressGroup, "Ingress"), c.in.All("extensions", "Ingress")) {
		ing, err := parseIngress(o, w.annotationPrefix())
		// Stop the conversion: without the Ingress's paths, no rules can be written to deny requests to them.
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w. Correct it", o.Source, o, err)
		}
		ing.hasExplicitClass, ing.className = ing.className != "", cmp.Or(ing.className, fallback)
		annotated[ing.className] = annotated[ing.className] || len(ing.values) > 0
		all = append(all, ing)
	}
	all = slices.DeleteFunc(all, func(ing *ingress) bool {
		why := c.whySkipped(w, ing, annotated[ing.className])
		if why != "" {
			c.out.NotesFor(ing.object).NoEffect("", why)
			if watched, _ := c.watchesNamespace(w, ing.namespace); watched && c.servesClass(w, ing.className) {
				c.recordStreamSnippet(ing)
			}
		}
		return why != ""
	})
	for _, ing := range all {
		ing.notes = c.out.NotesFor(ing.object)
	}
	return all, nil
}

// defaultIngressClassName returns the class for Ingresses that name none. declared reports whether an IngressClass is
// marked as the default.
func (c *conversion) defaultClass() (name string, declared bool) {
	for _, o := range c.in.All(ingressGroup, "IngressClass") {
		if o.GetAnnotations()[networkingv1.AnnotationIsDefaultIngressClass] == "true" {
			return o.GetName(), true
		}
	}
	return defaultIngressClassName, false
}

// whySkipped returns the reason why an Ingress is not converted, or "". The last argument is true if some Ingress of
// the same class has ingress-nginx annotations.
func (c *conversion) whySkipped(w workload, ing *ingress, classHasNginxAnnotations bool) string {
	controller := c.classController(ing.className)
	ing.isClassKnownToBeServed = strings.HasPrefix(controller, "k8s.io/") && strings.Contains(controller, "nginx") ||
		c.servesClass(w, ing.className)
	watched, known := c.watchesNamespace(w, ing.namespace)
	switch {
	case ing.object.GetLabels()["acme.cert-manager.io/http01-solver"] == "true":
		return "cert-manager has created it for a challenge"
	case known && !watched:
		return "ingress-nginx does not watch its namespace"
	case len(c.IngressClasses) > 0 && !slices.Contains(c.IngressClasses, ing.className):
		return "its class " + ing.className + " is not listed in --ingress-class"
	case len(c.IngressClasses) > 0, ing.isClassKnownToBeServed,
		controller == "" && (classHasNginxAnnotations || strings.Contains(ing.className, "nginx")):
		return ""
	}
	c.skippedByClass[ing.className]++
	return "nothing shows that ingress-nginx serves its class. If it does, pass --ingress-class " + ing.className
}

// isClassServed reports whether any ingress-nginx controller in the input serves a class.
func (c *conversion) isClassServed(class string) bool {
	return slices.ContainsFunc(c.workloads(),
		func(o convert.Object) bool { return c.servesClass(readWorkload(o), class) })
}

// hasSkippedServedClass reports whether Ingresses were left out although an ingress-nginx controller in the input
// serves their class.
func (c *conversion) hasSkippedServedClass() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(c.skippedByClass)), c.isClassServed)
}

// reportSkippedClasses lists the skipped Ingress classes in the report, if the user may have meant to convert them:
// either an ingress-nginx in the input serves the class, or nothing else is converted.
func (c *conversion) reportSkippedClasses(othersConverted bool) {
	for _, class := range slices.Sorted(maps.Keys(c.skippedByClass)) {
		field, count := "class "+class, fmt.Sprintf("its Ingresses (%d) are left out", c.skippedByClass[class])
		switch notes := c.out.NotesForSubject("ingress-nginx"); {
		case c.ConfigMap.Name == "" && c.isClassServed(class):
			notes.NotConverted(field, count+", since another ingress-nginx serves them. Convert them with "+
				"--ingress-class "+class)
		case !othersConverted:
			notes.Warn(field, count+". If ingress-nginx serves them, pass --ingress-class "+class)
		}
	}
}

func parseIngress(o convert.Object, prefix string) (*ingress, error) {
	var in struct {
		Metadata struct {
			Annotations       map[string]any // not string, because people forget to quote "true"
			CreationTimestamp time.Time
		}
		Spec networkingv1.IngressSpec
	}
	upgraded := convert.Object{Unstructured: o.DeepCopy()}
	if strings.HasSuffix(o.GetAPIVersion(), "v1beta1") {
		upgradeV1beta1Backends(upgraded.Object["spec"])
	}
	if err := upgraded.Decode(&in); err != nil {
		return nil, err
	}
	ing := &ingress{settings: newSettings(nil), object: o, namespace: o.GetNamespace(), name: o.GetName(),
		created: in.Metadata.CreationTimestamp, spec: in.Spec, otherAnnotations: map[string]string{}}
	for key, value := range in.Metadata.Annotations {
		if name, ok := strings.CutPrefix(key, prefix); ok {
			ing.values[name] = strings.TrimSpace(scalarText(value))
		} else {
			ing.otherAnnotations[key] = scalarText(value)
		}
	}
	ing.className = ing.otherAnnotations[classAnnotation]
	if in.Spec.IngressClassName != nil {
		ing.className = cmp.Or(*in.Spec.IngressClassName, ing.className)
	}
	delete(ing.otherAnnotations, classAnnotation)
	return ing, nil
}

// scalarText formats a decoded JSON value as a string.
func scalarText(value any) string {
	switch v := value.(type) {
	case nil:
		return ""
	case float64:
		return strings.TrimSuffix(fmt.Sprintf("%f", v), ".000000")
	}
	return fmt.Sprint(value)
}

// upgradeV1beta1Backends rewrites the spec of a v1beta1 Ingress to v1.
func upgradeV1beta1Backends(value any) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			upgradeV1beta1Backends(item)
		}
	case Map:
		for _, field := range v {
			upgradeV1beta1Backends(field)
		}
		// Rename the spec's backend to defaultBackend. Nested maps get the key too, but decoding ignores it there.
		v["defaultBackend"] = v["backend"]
		if name, ok := v["servicePort"].(string); ok {
			v["service"] = Map{"name": v["serviceName"], "port": Map{"name": name}}
		} else if v["serviceName"] != nil {
			v["service"] = Map{"name": v["serviceName"], "port": Map{"number": v["servicePort"]}}
		}
	}
}

// compareAge orders Ingresses as ingress-nginx does: oldest first, and in reverse order of namespace and name if they
// were created in the same second.
func compareAge(a, b *ingress) int {
	if a.isRelativeAgeUnknown(b) {
		return 0
	}
	return cmp.Or(a.created.Compare(b.created), strings.Compare(b.namespace+"/"+b.name, a.namespace+"/"+a.name))
}

// isRelativeAgeUnknown reports whether both Ingresses lack a creation time. ingress-nginx prefers the older Ingress in
// a conflict, so the winner is then unknown.
func (ing *ingress) isRelativeAgeUnknown(other *ingress) bool {
	return ing.created.IsZero() && other.created.IsZero()
}

func (ing *ingress) isCanary() bool { return ing.boolean("canary", false) }

// readSnippets converts the snippets of the Ingress. It must run before the servers are built.
func (ing *ingress) readSnippets() {
	ing.snippets = []snippet{readSnippet(ing.settings, "configuration-snippet", inLocation),
		ing.controller.locationSnippet}
	ing.serverSnippet = readSnippet(ing.settings, "server-snippet", inServer)
}

// snippetResponseFilters returns the filters for a snippet's redirect or direct response on all paths of the Ingress,
// or nil.
func (ing *ingress) snippetResponseFilters() []filter {
	for _, s := range ing.snippets {
		if s.localReply != nil {
			return s.localReply
		}
	}
	return nil
}

// denyUnconverted makes an Ingress fail closed if it has anything that is not converted and may restrict access.
func (c *conversion) denyUnconverted(ing *ingress) {
	if ing.object.Uncertainty != "" {
		ing.deny("the manifest", ing.object.Uncertainty)
	}
	if _, known := c.watchesNamespace(c.controller.workload, ing.namespace); !known {
		ing.deny("the namespace", "the input does not tell whether ingress-nginx watches it. Add the Namespace, or "+
			"convert the cluster")
	}
	ing.denyByTable(lookupAnnotation)
	c.denyForbiddenAnnotations(ing)
	for _, key := range slices.Sorted(maps.Keys(ing.otherAnnotations)) {
		if ownerOfAnnotation(key) != otherController {
			continue
		}
		name, earlier := strings.CutPrefix(key, legacyAnnotationPrefix)
		if earlier && (!mayRestrictAccess(name) || ing.values[name] == ing.otherAnnotations[key]) {
			ing.notes.NoEffect(key, "ingress-nginx ignores annotations with its earlier prefix")
		} else if ing.isClassKnownToBeServed ||
			ing.hasExplicitClass && strings.Contains(ing.className, "nginx") && !mayBeForOtherNginx(key) {
			ing.notes.NoEffect(key, "ingress-nginx ignores the annotations of other controllers")
		} else {
			ing.deny(key, "another controller may read it. Remove it if ingress-nginx serves this Ingress")
		}
	}
}

// keysOfProxySSLSecret lists the annotations that ingress-nginx reads only beside proxy-ssl-secret.
var keysOfProxySSLSecret = []string{"proxy-ssl-ciphers", "proxy-ssl-protocols", "proxy-ssl-server-name",
	"proxy-ssl-verify", "proxy-ssl-verify-depth"}

// reportAnnotations records a verdict from the annotations table for each annotation that has none yet.
func (ing *ingress) reportAnnotations() {
	unread := "ingress-nginx ignores it without the annotation or the path that it belongs to"
	if ing.isCanary() {
		for _, key := range slices.Sorted(maps.Keys(ing.values)) {
			if !ing.wasRead[key] && !strings.Contains(key, "canary") {
				ing.markNoEffect(key, "a canary has the settings of its main Ingress")
			}
		}
	}
	for _, key := range keysOfProxySSLSecret {
		if ing.isSet(key) && !ing.wasRead[key] && !ing.hasVerdict[key] && !ing.isSet("proxy-ssl-secret") {
			ing.markNoEffect(key, "ingress-nginx ignores it without proxy-ssl-secret")
		}
	}
	ing.reportRemovedKeys(removedAnnotationsByName, ing.controller.workload)
	ing.reportByTable(lookupAnnotation, annotationNames, unread)
}
