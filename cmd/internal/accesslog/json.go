package accesslog

import (
	"encoding/json"
	"errors"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// jsonLine is a decoded line of a JSON log.
type jsonLine map[string]any

// firstValue returns the value of the first named field that is not empty.
func (o jsonLine) firstValue(names ...string) string {
	for _, name := range names {
		if number, ok := o[name].(float64); ok {
			return strconv.Itoa(int(number))
		}
		if s, _ := o[name].(string); emptyIfDash(s) != "" {
			return s
		}
	}
	return ""
}

// hasAny reports whether any of the named fields exists, even with an empty value.
func (o jsonLine) hasAny(names ...string) bool {
	for _, name := range names {
		if _, ok := o[name]; ok {
			return true
		}
	}
	return false
}

// unquotedValuePattern matches a JSON value that is empty or an unquoted number, dash or list of numbers, along with
// the end of its key and the following delimiter. It cannot match inside a string that a client has supplied, because
// quotes within strings are escaped.
var unquotedValuePattern = regexp.MustCompile(`(\w"\s*:)\s*([-\d][-\d.,: ]*?|)\s*(,\s*"|})`)

// decodeJSONLine decodes a line, and tolerates the invalid JSON that nginx writes. An unquoted nginx variable may be
// empty, a dash, or a list after a retry. nginx also writes \xHH escapes unless log-format-escape-json is set.
func decodeJSONLine(line string) (o jsonLine, ok bool) {
	if json.Unmarshal([]byte(line), &o) == nil {
		return o, true
	}
	line = unquotedValuePattern.ReplaceAllString(line, `$1"$2"$3`)
	if json.Unmarshal([]byte(line), &o) == nil {
		return o, true
	}
	return o, json.Unmarshal([]byte(strings.ReplaceAll(line, `\x`, "%")), &o) == nil
}

// parseJSON parses a JSON line. It accepts Fleetgate's default fields, fields named after nginx variables, and Docker's
// JSON wrapper around a line of any format.
func parseJSON(line string) (r Request, err error) {
	o, ok := decodeJSONLine(line)
	inner, wrapped := o["log"].(string)
	switch {
	case !ok:
		return r, errMalformedJSON
	case wrapped && strings.TrimSpace(inner) == "":
		return r, errNotRequest
	case wrapped:
		return parse(strings.TrimSpace(inner))
	case o.hasAny("authority") && o["response_code"] == 0.0 && o.firstValue("protocol", "method") == "":
		return r, errNotRequest // It is a TCP or TLS connection.
	case o.hasAny("level", "v") && o.hasAny("msg", "message") && !o.hasAny("status", "authority"):
		return r, errNotRequest
	}
	r = Request{Method: o.firstValue("method", "request_method"), Target: o.pathAndQuery(),
		Host: o.firstValue("authority", "host", "vhost", "http_host"), Scheme: o.firstValue("scheme"),
		Client: o.firstValue("downstream_remote_address", "remote_addr"),
		Route:  routeFromEnvoyName(o.firstValue("route_name"))}
	if request := o.firstValue("request"); request != "" {
		r.setRequestLine(request)
	}
	if o.hasAny("authority") && !o.hasAny("proxy_upstream_name") {
		return r, r.normalize()
	}
	if err := o.checkRequiredFields(); err != nil {
		return r, err
	}
	r.Nginx = o.nginxResult()
	if r.Nginx.Status <= 0 {
		return r, errors.New("no valid status")
	}
	return r, r.normalize()
}

// pathAndQuery returns the request's path and query. If the log format has a separate field for the query, the path
// comes from nginx's $uri. nginx percent-decodes that variable, so this method encodes it again.
func (o jsonLine) pathAndQuery() string {
	queries := []string{"request_query", "args", "query_string"}
	if o.firstValue("request_uri") != "" || !o.hasAny(queries...) {
		return o.firstValue("request_uri", "path", "uri")
	}
	path := o.firstValue("path", "uri")
	if path == "" || strings.Contains(path, "?") {
		return path
	}
	u := url.URL{Path: path, RawQuery: o.firstValue(queries...)}
	// decodeJSONLine may have turned nginx's \xHH into %HH, which must not be encoded twice.
	if plain, err := url.PathUnescape(path); err == nil {
		u.Path, u.RawPath = plain, path
	}
	return u.RequestURI()
}

// checkRequiredFields returns an error that names the missing fields if an nginx line cannot be replayed without them.
func (o jsonLine) checkRequiredFields() error {
	var names []string
	for _, alike := range [][]string{{"method", "request_method", "request"},
		{"request_uri", "path", "uri", "request"}, {"status"}} {
		if !o.hasAny(alike...) {
			names = append(names, alike[0])
		}
	}
	if names == nil {
		return nil
	}
	return errors.New("JSON that lacks " + strings.Join(names, ", ") + ": add that to the format of the log")
}

// nginxResult returns the response details in a line from ingress-nginx.
func (o jsonLine) nginxResult() Nginx {
	out := Nginx{Upstream: o.firstValue("proxy_upstream_name"), Canary: o.firstValue("proxy_alternative_upstream_name"),
		StatusOnly: !o.hasAny("proxy_upstream_name") || !o.hasAny("upstream_addr", "upstream_status")}
	out.Status, _ = strconv.Atoi(o.firstValue("status"))
	out.Forwarded = !out.StatusOnly && o.firstValue("upstream_addr", "upstream_status") != ""
	return out
}
