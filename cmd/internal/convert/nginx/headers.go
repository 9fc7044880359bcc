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

// isFixed reports whether a filter can set a value as nginx does.
func isFixed(value string) bool { return len(value) <= maxHeaderValue && fixedValue.MatchString(value) }

// Limits of a header modifier.
const (
	maxHeaders     = 16 // to set, to add, and to remove
	maxHeaderValue = 4096
)

// action is what a directive does to a header. nginx applies the actions in this order, wherever they are written.
type action int

const (
	hide action = iota // removes the backend's header
	add
	set // an empty value removes the header
)

// edit is a change of a header.
type edit struct {
	action      action
	name, value string
	from        *settings // nil for what ingress-nginx does by itself
	key         string
}

type edits []edit

func setHeader(name, value string) edit { return edit{action: set, name: name, value: value} }

// around returns the edits that still apply in a block of nginx, and then the block's own. A block that hides
// or adds a header inherits no directive of that kind.
func (all edits) around(inner edits) edits {
	return append(slices.DeleteFunc(slices.Clone(all), func(e edit) bool {
		return e.action != set && slices.ContainsFunc(inner, func(own edit) bool { return own.action == e.action })
	}), inner...)
}

// merged returns one edit for each header, with the action add or set.
func (all edits) merged() (out edits) {
	byName := map[string]int{}
	for _, e := range slices.SortedStableFunc(slices.Values(all), func(a, b edit) int {
		return cmp.Compare(a.action, b.action)
	}) {
		if e.action == hide {
			e.action = set
		}
		i, known := byName[strings.ToLower(e.name)]
		switch {
		case !known:
			byName[strings.ToLower(e.name)], out = len(out), append(out, e)
		case e.action == set:
			out[i] = e
		case out[i].value == "":
			out[i].value = e.value
		case strings.EqualFold(e.name, "Set-Cookie") || len(out[i].value+", "+e.value) > maxHeaderValue:
			e.from.lose(e.key, "a filter adds one line of "+e.name+". Send the other headers from the backend")
		default:
			out[i].value += ", " + e.value
		}
	}
	return out
}

// modifier returns the settings of a header modifier, and whether a header had to stay although it should not. A header
// that does not fit among those to set is removed, since a client could forge it otherwise.
func (all edits) modifier() (settings Map, overflows bool) {
	lists, removed := map[action][]Map{}, []string(nil)
	for _, e := range all.merged() {
		switch {
		case e.value != "" && len(lists[e.action]) < maxHeaders:
			lists[e.action] = append(lists[e.action], headerIs(e.name, e.value))
			continue
		case e.action == set && len(removed) < maxHeaders:
			removed = append(removed, e.name)
			if e.value == "" {
				continue
			}
		default:
			overflows = true
		}
		if e.from != nil {
			e.from.lose(e.key, "a filter sets, adds and removes 16 headers each, and "+e.name+" does not fit. Change "+
				"it elsewhere")
		}
	}
	settings = Map{}
	for a, list := range lists {
		settings[map[action]string{add: "add", set: "set"}[a]] = list
	}
	if removed != nil {
		settings["remove"] = removed
	}
	return settings, overflows
}

// filters returns no filter or one. kind is Request or Response.
func (all edits) filters(kind string) []filter {
	settings, _ := all.modifier()
	if len(settings) == 0 {
		return nil
	}
	return []filter{standard(kind+"HeaderModifier", strings.ToLower(kind)+"HeaderModifier", settings)}
}

// reportPreflights records that Envoy's CORS filter answers without the headers that the edits send.
func (all edits) reportPreflights() {
	for _, e := range all {
		if e.from != nil && e.value != "" {
			e.from.differs(e.key, "answers to CORS preflights lack its headers")
		}
	}
}

// readHeaders reads the edits that the ConfigMap asks of all Ingresses.
func (c *conversion) readHeaders(k *controller) {
	for _, name := range split(k.text("hide-headers")) {
		if headerName.MatchString(name) && envoy.CheckHeader(name) == nil {
			k.response = append(k.response, edit{hide, name, "", k.settings, "hide-headers"})
		}
	}
	k.response = append(k.response, c.headersIn(k.settings, "add-headers", "")...)
	k.request = c.headersIn(k.settings, "proxy-set-headers", "")
}

// headersIn returns the headers of the ConfigMap that a key names. A header whose value cannot be converted is removed,
// since a client could forge it otherwise.
func (c *conversion) headersIn(s *settings, key, namespace string) (out edits) {
	if s.text(key) == "" {
		return nil
	}
	namespace, name := qualified(s.text(key), namespace)
	o, found := c.in.Get("", "ConfigMap", namespace, name)
	if !found {
		s.lose(key, "the input lacks the ConfigMap "+s.text(key)+". Add it")
		return nil
	}
	data, _ := o.Object["data"].(Map)
	for _, header := range slices.Sorted(maps.Keys(data)) {
		value := strings.TrimSpace(scalar(data[header]))
		switch {
		case !headerName.MatchString(header) || envoy.CheckHeader(header) != nil:
			s.lose(key, "no filter can set "+header+". Leave it to Envoy")
			continue
		case value == "" || isFixed(value):
		case key != "custom-headers" || len(value) > maxHeaderValue || !headerValue.MatchString(value):
			value = ""
			s.lose(key, header+" is removed: a filter sets a line of ASCII, without variables. Set it elsewhere")
		}
		out = append(out, edit{set, header, value, s, key})
	}
	return out
}

// requestEdits returns what changes in the requests that a location forwards.
func (s *server) requestEdits(l *location) (out edits) {
	ing := l.ingress
	if l.rewrite != nil && ing.checked("x-forwarded-prefix", fixedValue) != "" {
		out = edits{setHeader("X-Forwarded-Prefix", ing.text("x-forwarded-prefix"))}
	}
	if s.clients.secret != "" { // backends trust them, because nginx has replaced a client's
		for _, name := range []string{"verify", "subject-dn", "issuer-dn", "cert"} {
			out = append(out, setHeader("ssl-client-"+name, ""))
		}
	}
	return append(out, ing.traffic.request...)
}

// responseEdits returns what changes in the responses of a location. nginx sends HSTS only where it ends TLS.
func (s *server) responseEdits(l *location, secure bool) (out edits) {
	if value := hsts(l.ingress.inherited); value != "" && secure && !l.inSnippet {
		out = edits{setHeader("Strict-Transport-Security", value)}
	}
	own := l.response
	if l.backend != nil {
		own = l.ingress.traffic.response
	}
	return append(out, l.ingress.controller.response.around(s.response).around(own)...)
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
