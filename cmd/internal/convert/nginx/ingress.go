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
	annotationPrefix = "nginx.ingress.kubernetes.io/"
	earlierPrefix    = "ingress.kubernetes.io/"
	classAnnotation  = "kubernetes.io/ingress.class"
	defaultClass     = "nginx"
)

// ingress is an Ingress, and what its annotations ask for.
type ingress struct {
	*settings
	object          convert.Object
	namespace, name string
	created         time.Time // zero in most files
	spec            networkingv1.IngressSpec
	others          map[string]string // annotations without the prefix of ingress-nginx
	className       string
	named           bool // the Ingress names its class
	proven          bool // an IngressClass or the flags of ingress-nginx say that it serves it

	controller     *controller
	snippets       []snippet // its own for locations, and that of the ConfigMap
	serverSnippet  snippet
	class          *class
	servers        []*server   // servers of its hosts and their aliases
	listeners      []*listener // listeners for its certificates
	plainListeners []*listener // listeners on port 80, for its target of external-dns
	access         access
	grpc           bool
	traffic        traffic
	denyName       string // name of the AccessPolicy that denies its paths
}

// readIngresses returns the Ingresses to convert, sorted by namespace and name.
func (c *conversion) readIngresses(w workload) ([]*ingress, error) {
	var all []*ingress
	annotated := map[string]bool{} // classes
	fallback, _ := c.defaultClass()
	for _, o := range slices.Concat(c.in.All(ingressGroup, "Ingress"), c.in.All("extensions", "Ingress")) {
		ing, err := parseIngress(o, w.annotationPrefix())
		if err != nil { // its paths are unknown, so they cannot be denied
			return nil, fmt.Errorf("%s: %s: %w. Correct it", o.Source, o, err)
		}
		ing.named, ing.className = ing.className != "", cmp.Or(ing.className, fallback)
		annotated[ing.className] = annotated[ing.className] || len(ing.values) > 0
		all = append(all, ing)
	}
	all = slices.DeleteFunc(all, func(ing *ingress) bool {
		why := c.whySkipped(w, ing, annotated[ing.className])
		if why != "" {
			c.out.About(ing.object).NoEffect("", why)
			if watched, _ := c.watches(w, ing.namespace); watched && c.serves(w, ing.className) {
				c.noteStreamSnippet(ing)
			}
		}
		return why != ""
	})
	for _, ing := range all {
		ing.notes = c.out.About(ing.object)
	}
	return all, nil
}

// defaultClass returns the class of an Ingress that names none, and whether an IngressClass says so.
func (c *conversion) defaultClass() (name string, declared bool) {
	for _, o := range c.in.All(ingressGroup, "IngressClass") {
		if o.GetAnnotations()[networkingv1.AnnotationIsDefaultIngressClass] == "true" {
			return o.GetName(), true
		}
	}
	return defaultClass, false
}

// whySkipped says why an Ingress is left out, or returns "". annotated means that its class has Ingresses with
// annotations of ingress-nginx.
func (c *conversion) whySkipped(w workload, ing *ingress, annotated bool) string {
	controller := c.classController(ing.className)
	ing.proven = strings.HasPrefix(controller, "k8s.io/") && strings.Contains(controller, "nginx") ||
		c.serves(w, ing.className)
	watched, known := c.watches(w, ing.namespace)
	switch {
	case ing.object.GetLabels()["acme.cert-manager.io/http01-solver"] == "true":
		return "cert-manager has created it for a challenge"
	case known && !watched:
		return "ingress-nginx does not watch its namespace"
	case len(c.IngressClasses) > 0 && !slices.Contains(c.IngressClasses, ing.className):
		return "its class " + ing.className + " is not listed in --ingress-class"
	case len(c.IngressClasses) > 0, ing.proven,
		controller == "" && (annotated || strings.Contains(ing.className, "nginx")):
		return ""
	}
	c.skipped[ing.className]++
	return "nothing shows that ingress-nginx serves its class. If it does, pass --ingress-class " + ing.className
}

// isServed reports whether any ingress-nginx of the input serves a class.
func (c *conversion) isServed(class string) bool {
	return slices.ContainsFunc(c.workloads(), func(o convert.Object) bool { return c.serves(readWorkload(o), class) })
}

// skipsServed reports whether Ingresses were left out although an ingress-nginx of the input serves them.
func (c *conversion) skipsServed() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(c.skipped)), c.isServed)
}

// reportSkipped puts the classes that were left out into the overview, if the user may have meant them.
func (c *conversion) reportSkipped(othersConverted bool) {
	for _, class := range slices.Sorted(maps.Keys(c.skipped)) {
		field, count := "class "+class, fmt.Sprintf("its Ingresses (%d) are left out", c.skipped[class])
		switch notes := c.out.AboutText("ingress-nginx"); {
		case c.ConfigMap.Name == "" && c.isServed(class):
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
			Annotations       map[string]any // people forget the quotes of "true"
			CreationTimestamp time.Time
		}
		Spec networkingv1.IngressSpec
	}
	upgraded := convert.Object{Unstructured: o.DeepCopy()}
	if strings.HasSuffix(o.GetAPIVersion(), "v1beta1") {
		upgradeBackends(upgraded.Object["spec"])
	}
	if err := upgraded.Decode(&in); err != nil {
		return nil, err
	}
	ing := &ingress{settings: newSettings(nil), object: o, namespace: o.GetNamespace(), name: o.GetName(),
		created: in.Metadata.CreationTimestamp, spec: in.Spec, others: map[string]string{}}
	for key, value := range in.Metadata.Annotations {
		if name, ok := strings.CutPrefix(key, prefix); ok {
			ing.values[name] = strings.TrimSpace(scalar(value))
		} else {
			ing.others[key] = scalar(value)
		}
	}
	ing.className = ing.others[classAnnotation]
	if in.Spec.IngressClassName != nil {
		ing.className = cmp.Or(*in.Spec.IngressClassName, ing.className)
	}
	delete(ing.others, classAnnotation)
	return ing, nil
}

// scalar returns the text of a decoded JSON value.
func scalar(value any) string {
	switch v := value.(type) {
	case nil:
		return ""
	case float64:
		return strings.TrimSuffix(fmt.Sprintf("%f", v), ".000000")
	}
	return fmt.Sprint(value)
}

// upgradeBackends rewrites the spec of a v1beta1 Ingress to v1.
func upgradeBackends(value any) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			upgradeBackends(item)
		}
	case Map:
		for _, field := range v {
			upgradeBackends(field)
		}
		v["defaultBackend"] = v["backend"] // only the spec has such a field; elsewhere it is ignored
		if name, ok := v["servicePort"].(string); ok {
			v["service"] = Map{"name": v["serviceName"], "port": Map{"name": name}}
		} else if v["serviceName"] != nil {
			v["service"] = Map{"name": v["serviceName"], "port": Map{"number": v["servicePort"]}}
		}
	}
}

// compareAge orders Ingresses as ingress-nginx does: the oldest first, and of those of one second the last by name.
func compareAge(a, b *ingress) int {
	if a.ageUnknown(b) {
		return 0
	}
	return cmp.Or(a.created.Compare(b.created), strings.Compare(b.namespace+"/"+b.name, a.namespace+"/"+a.name))
}

// ageUnknown reports whether the input does not tell which of two Ingresses ingress-nginx prefers.
func (ing *ingress) ageUnknown(other *ingress) bool {
	return ing.created.IsZero() && other.created.IsZero()
}

func (ing *ingress) isCanary() bool { return ing.flag("canary", false) }

// readSnippets converts the snippets, before the servers are built from them.
func (ing *ingress) readSnippets() {
	ing.snippets = []snippet{readSnippet(ing.settings, "configuration-snippet", inLocation), ing.controller.inLocations}
	ing.serverSnippet = readSnippet(ing.settings, "server-snippet", inServer)
}

// snippetAnswer returns the filters with which a snippet answers on all paths of the Ingress, or nil.
func (ing *ingress) snippetAnswer() []filter {
	for _, s := range ing.snippets {
		if s.answer != nil {
			return s.answer
		}
	}
	return nil
}

// denyUnconverted denies for what is not converted, and may restrict access.
func (c *conversion) denyUnconverted(ing *ingress) {
	if ing.object.Doubt != "" {
		ing.deny("the manifest", ing.object.Doubt)
	}
	if _, known := c.watches(c.controller.workload, ing.namespace); !known {
		ing.deny("the namespace", "the input does not tell whether ingress-nginx watches it. Add the Namespace, or "+
			"convert the cluster")
	}
	ing.denyBy(lookupAnnotation)
	for _, key := range slices.Sorted(maps.Keys(ing.others)) {
		if ownerOf(key) != otherController {
			continue
		}
		name, earlier := strings.CutPrefix(key, earlierPrefix)
		if earlier && (!mayRestrict(name) || ing.values[name] == ing.others[key]) {
			ing.notes.NoEffect(key, "ingress-nginx ignores annotations with its earlier prefix")
		} else if ing.proven || ing.named && strings.Contains(ing.className, "nginx") && !mayBeForNginx(key) {
			ing.notes.NoEffect(key, "ingress-nginx ignores the annotations of other controllers")
		} else {
			ing.deny(key, "another controller may read it. Remove it if ingress-nginx serves this Ingress")
		}
	}
}

// report records the verdicts that the table has.
func (ing *ingress) report() {
	unread := "ingress-nginx ignores it without the annotation or the path that it belongs to"
	if ing.isCanary() {
		for _, key := range slices.Sorted(maps.Keys(ing.values)) {
			if !ing.read[key] && !strings.Contains(key, "canary") {
				ing.ignore(key, "a canary has the settings of its main Ingress")
			}
		}
	}
	for _, key := range differsAsNothing {
		if e := annotationsByName[key]; !ing.judged[key] && !e.isHarmless(ing.values[key]) {
			ing.differs(key, e.note)
		}
	}
	ing.reportBy(lookupAnnotation, annotationNames, unread)
}
