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
	headerName   = regexp.MustCompile(`^[-\w]{1,256}$`)
	headerValue  = regexp.MustCompile(`^[ -~]+$`)
	literalValue = regexp.MustCompile(`^[ -#%-~]+$`) // printable ASCII without nginx variables
	cookieName   = regexp.MustCompile(`^[-\w.]{1,128}$`)
	cookiePath   = regexp.MustCompile(`^/[!-:<-~]*$`)
)

// isLiteralValue reports whether a header value is plain text that a filter can set exactly as nginx does.
func isLiteralValue(value string) bool {
	return len(value) <= maxHeaderValue && literalValue.MatchString(value)
}

// Limits of a header modifier.
const (
	maxHeaders     = 16 // applies separately to the set, add and remove lists
	maxHeaderValue = 4096
)

// headerAction is the operation that a directive performs on a header. nginx applies the actions in the order of these
// constants, regardless of the order of the directives.
type headerAction int

const (
	actionHide headerAction = iota // removes the backend's header
	actionAdd
	actionSet // an empty value removes the header
)

// headerEdit is a change to one header.
type headerEdit struct {
	action      headerAction
	name, value string
	source      *settings // the settings that ask for the edit; nil for a built-in behavior of ingress-nginx
	key         string
}

type headerEdits []headerEdit

func setHeader(name, value string) headerEdit {
	return headerEdit{action: actionSet, name: name, value: value}
}

// withInnerBlock returns the edits that apply in a nested nginx block: first the inherited edits, then the block's own.
// A block that hides or adds a header inherits no directive of the same kind.
func (all headerEdits) withInnerBlock(inner headerEdits) headerEdits {
	return append(slices.DeleteFunc(slices.Clone(all), func(e headerEdit) bool {
		return e.action != actionSet &&
			slices.ContainsFunc(inner, func(own headerEdit) bool { return own.action == e.action })
	}), inner...)
}

// mergeByName returns one edit for each header, with the action actionAdd or actionSet.
func (all headerEdits) mergeByName() (out headerEdits) {
	byName := map[string]int{}
	for _, e := range slices.SortedStableFunc(slices.Values(all), func(a, b headerEdit) int {
		return cmp.Compare(a.action, b.action)
	}) {
		if e.action == actionHide {
			e.action = actionSet
		}
		i, known := byName[strings.ToLower(e.name)]
		switch {
		case !known:
			byName[strings.ToLower(e.name)], out = len(out), append(out, e)
		case e.action == actionSet:
			out[i] = e
		case out[i].value == "":
			out[i].value = e.value
		case strings.EqualFold(e.name, "Set-Cookie") || len(out[i].value+", "+e.value) > maxHeaderValue:
			e.source.markLost(e.key, "a filter adds one line of "+e.name+". Send the other headers from the backend")
		default:
			out[i].value += ", " + e.value
		}
	}
	return out
}

// modifier returns the settings of a header modifier filter. If a header does not fit into the set list, the filter
// removes the header, because a client could otherwise forge it. overflows reports that an edit fits into no list, so
// that its header stays unchanged.
func (all headerEdits) modifier() (settings Map, overflows bool) {
	lists, removed := map[headerAction][]Map{}, []string(nil)
	for _, e := range all.mergeByName() {
		switch {
		case e.value != "" && len(lists[e.action]) < maxHeaders:
			lists[e.action] = append(lists[e.action], headerIs(e.name, e.value))
			continue
		case e.action == actionSet && len(removed) < maxHeaders:
			removed = append(removed, e.name)
			if e.value == "" {
				continue
			}
		default:
			overflows = true
		}
		if e.source != nil {
			e.source.markLost(e.key, "a filter sets, adds and removes 16 headers each, and "+e.name+" does not fit. "+
				"Change it elsewhere")
		}
	}
	settings = Map{}
	for a, list := range lists {
		settings[map[headerAction]string{actionAdd: "add", actionSet: "set"}[a]] = list
	}
	if removed != nil {
		settings["remove"] = removed
	}
	return settings, overflows
}

// filters returns the header modifier filter for the edits, or nil if none is needed. kind is "Request" or "Response".
func (all headerEdits) filters(kind string) []filter {
	settings, _ := all.modifier()
	if len(settings) == 0 {
		return nil
	}
	return []filter{standardFilter(kind+"HeaderModifier", strings.ToLower(kind)+"HeaderModifier", settings)}
}

// reportPreflights records that Envoy's CORS filter answers preflights without the headers that the edits set.
func (all headerEdits) reportPreflights() {
	for _, e := range all {
		if e.source != nil && e.value != "" {
			e.source.markDifferent(e.key, "answers to CORS preflights lack its headers")
		}
	}
}

// readHeaders reads the header edits that the ConfigMap applies to all Ingresses.
func (c *conversion) readHeaders(k *controller) {
	for _, name := range splitList(k.text("hide-headers")) {
		if headerName.MatchString(name) && envoy.CheckHeader(name) == nil {
			k.response = append(k.response, headerEdit{actionHide, name, "", k.settings, "hide-headers"})
		}
	}
	k.response = append(k.response, c.readHeaderConfigMap(k.settings, "add-headers", "")...)
	k.request = c.readHeaderConfigMap(k.settings, "proxy-set-headers", "")
}

// readHeaderConfigMap returns edits for the headers in the ConfigMap that a setting names. A header whose value cannot
// be converted is removed, because a client could otherwise forge it.
func (c *conversion) readHeaderConfigMap(s *settings, key, namespace string) (out headerEdits) {
	if s.text(key) == "" {
		return nil
	}
	namespace, name := splitRef(s.text(key), namespace)
	o, found := c.in.Get("", "ConfigMap", namespace, name)
	if !found {
		s.markLost(key, "the input lacks the ConfigMap "+s.text(key)+". Add it")
		return nil
	}
	data, _ := o.Object["data"].(Map)
	for _, header := range slices.Sorted(maps.Keys(data)) {
		value := strings.TrimSpace(scalarText(data[header]))
		switch {
		case !headerName.MatchString(header) || envoy.CheckHeader(header) != nil:
			s.markLost(key, "no filter can set "+header+". Leave it to Envoy")
			continue
		case value == "" || isLiteralValue(value):
		case key != "custom-headers" || len(value) > maxHeaderValue || !headerValue.MatchString(value):
			value = ""
			s.markLost(key, header+" is removed: a filter sets a line of ASCII, without variables. Set it elsewhere")
		}
		out = append(out, headerEdit{actionSet, header, value, s, key})
	}
	return out
}

// requestEdits returns the header edits for the requests that a location forwards.
func (s *server) requestEdits(l *location) (out headerEdits) {
	ing := l.ingress
	if l.rewrite != nil && ing.validText("x-forwarded-prefix", literalValue) != "" {
		out = headerEdits{setHeader("X-Forwarded-Prefix", ing.text("x-forwarded-prefix"))}
	}
	if s.clientTLS.secret != "" { // backends trust these headers, because nginx overwrites the client's values
		for _, name := range []string{"verify", "subject-dn", "issuer-dn", "cert"} {
			out = append(out, setHeader("ssl-client-"+name, ""))
		}
	}
	return append(out, ing.traffic.request...)
}

// responseEdits returns the header edits for the responses of a location. nginx sends HSTS only where it terminates
// TLS.
func (s *server) responseEdits(l *location, secure bool) (out headerEdits) {
	if value := hstsValue(l.ingress.inherited); value != "" && secure && !l.inSnippet {
		out = headerEdits{setHeader("Strict-Transport-Security", value)}
	}
	own := l.response
	if l.backend != nil {
		own = l.ingress.traffic.response
	}
	return append(out, l.ingress.controller.response.withInnerBlock(s.response).withInnerBlock(own)...)
}

// hstsValue returns the value of the Strict-Transport-Security header, or "" if HSTS is off.
func hstsValue(configMap *settings) string {
	if !configMap.boolean("hsts", true) {
		return ""
	}
	value := "max-age=" + cmp.Or(configMap.text("hsts-max-age"), "31536000")
	if configMap.boolean("hsts-include-subdomains", true) {
		value += "; includeSubDomains"
	}
	if configMap.boolean("hsts-preload", false) {
		value += "; preload"
	}
	return value
}
