package nginx

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// deepInspectPattern matches the hosts, paths and Secret names that ingress-nginx's --deep-inspect check treats as an
// attack. ingress-nginx ignores an Ingress that has one.
var deepInspectPattern = regexp.MustCompile(
	`(?s)(alias|root).*;|/etc/(passwd|shadow|group|nginx|ingress-controller)|/var/run/secrets|_by_lua`)

// snippetAnnotations are the annotations that ingress-nginx rates as a critical risk.
var snippetAnnotations = []string{"auth-snippet", "configuration-snippet", "modsecurity-snippet", "server-snippet",
	"stream-snippet"}

// dropIgnoredIngresses removes the Ingresses and snippets that ingress-nginx ignores, so that the conversion does not
// put them into effect. If the input does not show whether an Ingress or a snippet is ignored, it is kept, because it
// may restrict access.
func (c *conversion) dropIgnoredIngresses(all []*ingress) []*ingress {
	k := c.controller
	level := k.text("annotations-risk-level")
	if strings.EqualFold(level, "Low") || strings.EqualFold(level, "Medium") {
		k.markDifferent("annotations-risk-level", "ingress-nginx ignores Ingresses with riskier annotations. The "+
			"conversion leaves out only the Ingresses with snippets")
	}
	return slices.DeleteFunc(all, func(ing *ingress) bool {
		why := c.whyIgnored(ing)
		if why != "" {
			ing.notes.Warn("", "it is left out, because ingress-nginx ignores it: "+why)
		} else {
			k.dropDisallowedSnippets(ing)
		}
		return why != ""
	})
}

// whyIgnored returns the reason why ingress-nginx does not serve an Ingress of its own class, or "".
func (c *conversion) whyIgnored(ing *ingress) string {
	k := c.controller
	switch level := k.text("annotations-risk-level"); {
	case ing.object.Uncertainty != "" || len(k.deniedKeys) > 0:
	case k.flagEnabled("disable-catch-all") && ing.spec.DefaultBackend != nil:
		return "it has a defaultBackend, and the controller has --disable-catch-all"
	case k.versionAtLeast(1, 2) && k.flags["deep-inspect"] != "false" &&
		slices.ContainsFunc(ing.deepInspectedValues(), deepInspectPattern.MatchString):
		return "a path or a name of it looks like an attack on nginx"
	case ing.hasBlockedWord(strings.Split(k.text("annotation-value-word-blocklist"), ",")):
		return "an annotation has a word of annotation-value-word-blocklist"
	case slices.ContainsFunc(snippetAnnotations, ing.hasKey) && !strings.EqualFold(level, "Critical") &&
		(level != "" || k.hasConfigMap && k.versionAtLeast(1, 12)):
		return "it has a snippet, and annotations-risk-level is not Critical"
	case !ing.hasExplicitClass && k.versionAtLeast(1, 0) && !k.flagEnabled("watch-ingress-without-class"):
		return c.whyClasslessIgnored(ing)
	}
	return ""
}

// whyClasslessIgnored returns the reason why ingress-nginx ignores an Ingress without a class, or "" if it may serve
// the Ingress. The API server adds the default class when an Ingress is created. An Ingress from a file may therefore
// still get that class, but an Ingress from a cluster cannot.
func (c *conversion) whyClasslessIgnored(ing *ingress) string {
	_, hasDefault := c.defaultClass()
	switch inFile := ing.object.Source != ""; {
	case inFile && hasDefault:
	case inFile && c.classController(ing.className) == "":
		ing.notes.Different("spec.ingressClassName", "it is missing, so ingress-nginx serves this Ingress only if its "+
			"IngressClass is the default, as is assumed. Add the IngressClass to the input")
	default:
		return "it names no class, and the controller lacks --watch-ingress-without-class"
	}
	return ""
}

// dropDisallowedSnippets removes the snippet annotations of an Ingress if the ConfigMap's allow-snippet-annotations
// does not allow them. ingress-nginx versions before v1.9 allow them by default.
func (k *controller) dropDisallowedSnippets(ing *ingress) {
	const key = "allow-snippet-annotations"
	if k.boolean(key, false) {
		return
	}
	for _, name := range snippetAnnotations {
		switch {
		case !ing.isSet(name):
		case len(k.deniedKeys) == 0 && (k.isSet(key) || k.hasConfigMap && k.versionAtLeast(1, 9)):
			ing.notes.Warn(name, "it is left out, because ingress-nginx ignores it without "+key)
			delete(ing.values, name)
		case annotationsByName[name].isConverted():
			ing.notes.Different(name, "it is assumed that ingress-nginx obeys snippets, which it does not by default "+
				"from v1.9 on. Add its Deployment and its ConfigMap to the input")
		}
	}
}

// denyForbiddenAnnotations makes an Ingress deny requests if ingress-nginx refuses them, because the Ingress asks for
// something that the ConfigMap does not allow.
func (c *conversion) denyForbiddenAnnotations(ing *ingress) {
	const crossKey, headersKey = "allow-cross-namespace-resources", "global-allowed-response-headers"
	k := c.controller
	mayCross := k.boolean(crossKey, !k.hasConfigMap || !k.versionAtLeast(1, 12))
	for _, key := range []string{"auth-tls-secret", "proxy-ssl-secret"} {
		namespace, _ := splitNamespacedName(ing.values[key], ing.namespace)
		if !mayCross && namespace != ing.namespace {
			ing.deny(key, "ingress-nginx refuses a Secret of another namespace without "+crossKey+". Copy the Secret")
		}
	}
	if !ing.isSet("custom-headers") || !k.isSet(headersKey) && (!k.hasConfigMap || !k.versionAtLeast(1, 11)) {
		return
	}
	namespace, name := splitNamespacedName(ing.values["custom-headers"], ing.namespace)
	o, found := c.in.Get("", "ConfigMap", namespace, name)
	if !found {
		return
	}
	data, _ := o.Object["data"].(Map)
	for _, header := range slices.Sorted(maps.Keys(data)) {
		if !slices.Contains(splitList(k.text(headersKey)), header) {
			ing.deny("custom-headers", "ingress-nginx answers 503, because "+headersKey+" lacks "+header+". Add it")
		}
	}
}

// reportRemovedKeys reports the given keys as having no effect if the controller is too new to read them.
func (s *settings) reportRemovedKeys(removed map[string]supportEntry, w workload) {
	for _, key := range slices.Sorted(maps.Keys(s.values)) {
		if _, isRemoved := removed[key]; isRemoved && w.versionAtLeast(1, 12) {
			s.markNoEffect(key, "this release of ingress-nginx no longer reads it")
		}
	}
}

// deepInspectedValues returns the hosts, paths and Secret names of the Ingress.
func (ing *ingress) deepInspectedValues() (all []string) {
	for _, rule := range ing.spec.Rules {
		all = append(all, rule.Host)
		if rule.HTTP != nil {
			for _, p := range rule.HTTP.Paths {
				all = append(all, p.Path)
			}
		}
	}
	for _, entry := range ing.spec.TLS {
		all = append(append(all, entry.SecretName), entry.Hosts...)
	}
	return all
}

// hasBlockedWord reports whether the value of any ingress-nginx annotation contains one of the words.
func (ing *ingress) hasBlockedWord(words []string) bool {
	for value := range maps.Values(ing.values) {
		if slices.ContainsFunc(words, func(word string) bool { return word != "" && strings.Contains(value, word) }) {
			return true
		}
	}
	return false
}
