package accesslog

import (
	"encoding/json"
	"errors"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// object is a line of JSON.
type object map[string]any

// text returns the value of the first of some fields that has one.
func (o object) text(names ...string) string {
	for _, name := range names {
		if number, ok := o[name].(float64); ok {
			return strconv.Itoa(int(number))
		}
		if s, _ := o[name].(string); value(s) != "" {
			return s
		}
	}
	return ""
}

// has reports whether one of some fields exists, even without a value.
func (o object) has(names ...string) bool {
	for _, name := range names {
		if _, ok := o[name]; ok {
			return true
		}
	}
	return false
}

// bareValue matches a value without quotes between its key and what follows. A quote within a string has a backslash
// before it, so a client cannot forge a key.
var bareValue = regexp.MustCompile(`(\w"\s*:)\s*([-\d][-\d.,: ]*?|)\s*(,\s*"|})`)

// decodeObject also reads what nginx writes in place of JSON: a variable without quotes that is empty, a dash, or a
// list after a retry, and the escape \xHH, which it uses unless log-format-escape-json is set.
func decodeObject(line string) (o object, ok bool) {
	if json.Unmarshal([]byte(line), &o) == nil {
		return o, true
	}
	line = bareValue.ReplaceAllString(line, `$1"$2"$3`)
	if json.Unmarshal([]byte(line), &o) == nil {
		return o, true
	}
	return o, json.Unmarshal([]byte(strings.ReplaceAll(line, `\x`, "%")), &o) == nil
}

// parseJSON reads the default fields of Fleetgate, fields that are named after the variables of nginx, or a line of any
// format in Docker's wrapper.
func parseJSON(line string) (r Request, err error) {
	o, ok := decodeObject(line)
	inner, wrapped := o["log"].(string)
	switch {
	case !ok:
		return r, errJSON
	case wrapped && strings.TrimSpace(inner) == "":
		return r, errOther
	case wrapped:
		return parse(strings.TrimSpace(inner))
	case o.has("level", "v") && o.has("msg", "message") && !o.has("status", "authority"):
		return r, errOther
	}
	r = Request{Method: o.text("method", "request_method"), Target: o.target(),
		Host: o.text("authority", "host", "vhost", "http_host"), Scheme: o.text("scheme"),
		Client: o.text("downstream_remote_address", "remote_addr"), Route: routeOf(o.text("route_name"))}
	if request := o.text("request"); request != "" {
		r.setRequest(request)
	}
	if o.has("authority") && !o.has("proxy_upstream_name") {
		return r, r.complete()
	}
	if err := o.missing(); err != nil {
		return r, err
	}
	r.Nginx = o.nginx()
	if r.Nginx.Status <= 0 {
		return r, errors.New("no valid status")
	}
	return r, r.complete()
}

// target returns the path and the query. A format that has the query in a field of its own has nginx's $uri for a path,
// which is decoded.
func (o object) target() string {
	queries := []string{"request_query", "args", "query_string"}
	if o.text("request_uri") != "" || !o.has(queries...) {
		return o.text("request_uri", "path", "uri")
	}
	path := o.text("path", "uri")
	if path == "" || strings.Contains(path, "?") {
		return path
	}
	u := url.URL{Path: path, RawQuery: o.text(queries...)}
	if plain, err := url.PathUnescape(path); err == nil { // It may have the escapes of decodeObject.
		u.Path, u.RawPath = plain, path
	}
	return u.RequestURI()
}

// missing returns an error that names the fields without which a line of nginx cannot be replayed, nil = it has them.
func (o object) missing() error {
	var names []string
	for _, alike := range [][]string{{"method", "request_method", "request"},
		{"request_uri", "path", "uri", "request"}, {"status"}} {
		if !o.has(alike...) {
			names = append(names, alike[0])
		}
	}
	if names == nil {
		return nil
	}
	return errors.New("JSON that lacks " + strings.Join(names, ", ") + ": add that to the format of the log")
}

// nginx returns what a line of ingress-nginx says about the answer.
func (o object) nginx() Nginx {
	out := Nginx{Upstream: o.text("proxy_upstream_name"), Canary: o.text("proxy_alternative_upstream_name"),
		StatusOnly: !o.has("proxy_upstream_name") || !o.has("upstream_addr", "upstream_status")}
	out.Status, _ = strconv.Atoi(o.text("status"))
	out.Forwarded = !out.StatusOnly && o.text("upstream_addr", "upstream_status") != ""
	return out
}
