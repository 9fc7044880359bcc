package nginx

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

var (
	headerName  = regexp.MustCompile(`^[-\w]{1,256}$`)
	headerValue = regexp.MustCompile(`^[ -~]+$`)
	fixedValue  = regexp.MustCompile(`^[ -#%-~]+$`) // without variables
	cookieName  = regexp.MustCompile(`^[-\w.]{1,128}$`)
	cookiePath  = regexp.MustCompile(`^/[!-:<-~]*$`)
)

// headerChanges are the settings of a header modifier.
type headerChanges struct {
	set    []Map
	remove []string
}

// with returns the changes with one more header, which replaces an earlier one of that name.
func (h headerChanges) with(name, value string) headerChanges {
	h.set = append(slices.DeleteFunc(slices.Clone(h.set), func(other Map) bool {
		return strings.EqualFold(other["name"].(string), name)
	}), headerIs(name, value))
	return h
}

// filters returns no filter or one. kind is Request or Response.
func (h headerChanges) filters(kind string) []filter {
	settings := Map{}
	if len(h.set) > 0 {
		settings["set"] = h.set
	}
	if len(h.remove) > 0 {
		settings["remove"] = distinct(h.remove)
	}
	if len(settings) == 0 {
		return nil
	}
	return []filter{standard(kind+"HeaderModifier", strings.ToLower(kind)+"HeaderModifier", settings)}
}

func (c *conversion) readHeaders(ing *ingress) {
	t, global := &ing.traffic, ing.inherited
	for _, name := range split(global.text("hide-headers")) {
		if envoy.CheckHeader(name) == nil {
			t.response.remove = append(t.response.remove, name)
		}
	}
	t.request = c.setHeaders(t.request, global, "proxy-set-headers", "")
	t.response = c.setHeaders(t.response, global, "add-headers", "")
	t.response = c.setHeaders(t.response, ing.settings, "custom-headers", ing.namespace)
}

// maxHeaders limits the headers that a filter sets from ConfigMaps, which leaves room for one more header.
const maxHeaders = 15

// setHeaders adds the headers of the ConfigMap that a key names. A header whose value cannot be converted is removed,
// since a client could forge it otherwise.
func (c *conversion) setHeaders(h headerChanges, s *settings, key, namespace string) headerChanges {
	if s.text(key) == "" {
		return h
	}
	namespace, name := qualified(s.text(key), namespace)
	o, found := c.in.Get("", "ConfigMap", namespace, name)
	if !found {
		s.lose(key, "the input lacks the ConfigMap "+s.text(key)+". Add it")
		return h
	}
	data, _ := o.Object["data"].(Map)
	for _, header := range slices.Sorted(maps.Keys(data)) {
		switch value := strings.TrimSpace(scalar(data[header])); {
		case !headerName.MatchString(header) || envoy.CheckHeader(header) != nil:
			s.lose(key, "no filter can set "+header+". Leave it to Envoy")
		case value == "":
			h.remove = append(h.remove, header)
		case len(h.set) >= maxHeaders || !headerValue.MatchString(value) ||
			strings.Contains(value, "$") && key != "custom-headers":
			h.remove = append(h.remove, header)
			s.lose(key, header+" is removed: a filter sets 15 headers of one line, without variables. Set it elsewhere")
		default:
			h = h.with(header, value)
		}
	}
	return h
}

// hsts returns the value of Strict-Transport-Security, or "".
func hsts(configMap *settings) string {
	if !configMap.flag("hsts", true) {
		return ""
	}
	value := "max-age=" + cmp.Or(configMap.text("hsts-max-age"), "31536000")
	if configMap.flag("hsts-include-subdomains", true) {
		value += "; includeSubDomains"
	}
	if configMap.flag("hsts-preload", false) {
		value += "; preload"
	}
	return value
}
