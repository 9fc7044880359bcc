package accesslog

import (
	"errors"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
)

// These errors explain why a line is unreadable. They never quote the line, because it may hold credentials.
var (
	errUnknownFormat  = errors.New("not in a known format of access logs")
	errInvalidRequest = errors.New("no valid method and path")
	errInvalidHost    = errors.New("no valid host")
	errMalformedJSON  = errors.New("malformed JSON")
	errCarriageReturn = errors.New("lines end with a carriage return alone: convert them to line feeds")
)

// parse parses a log line. It returns errNotRequest for a line that is recognized as something other than a request.
func parse(line string) (Request, error) {
	r, err := parseRequest(line)
	if err != nil && isNonRequestLine(line) {
		return r, errNotRequest
	}
	return r, err
}

// parseRequest parses the log line of a request. It ignores any prefix from kubectl or a container runtime.
func parseRequest(line string) (r Request, err error) {
	quote := strings.IndexByte(line, '"')
	switch {
	case strings.Contains(line, "\r"):
		return r, errCarriageReturn
	case quote < 0:
		return r, errUnknownFormat
	case strings.HasSuffix(strings.TrimSpace(line[:quote]), "{"):
		return parseJSON(line[strings.LastIndexByte(line[:quote], '{'):])
	}
	head := strings.TrimSpace(line[:quote])
	request, rest, _ := strings.Cut(line[quote+1:], `" `)
	// In nginx's format, [TIME] directly precedes the quoted request. In Envoy's format, the client's address precedes
	// it.
	if strings.HasSuffix(head, "]") {
		r, err = parseNginx(head, rest)
	} else {
		r, err = parseEnvoy(head, rest)
	}
	if err != nil {
		return r, err
	}
	r.setRequestLine(request)
	return r, r.normalize()
}

// parseEnvoy parses the text before (head) and after (rest) the quoted request in a line of this format:
//
//	[TIME] CLIENT "REQUEST" STATUS FLAGS DURATION AUTHORITY -> UPSTREAM ROUTE
func parseEnvoy(head, rest string) (Request, error) {
	f := strings.Fields(rest)
	if len(f) < 7 || f[4] != "->" {
		return Request{}, errUnknownFormat
	}
	return Request{Client: head[strings.LastIndexByte(head, ' ')+1:], Host: f[3], Route: routeFromEnvoyName(f[6])}, nil
}

// routeFromEnvoyName extracts "Kind namespace/name" from the name of an Envoy route. It returns "" if the name has
// another form.
func routeFromEnvoyName(name string) string {
	if parts := strings.Split(name, "/"); len(parts) == 5 {
		return parts[0] + " " + parts[1] + "/" + parts[2]
	}
	return ""
}

// parseNginx parses the text before (head) and after (rest) the quoted request in ingress-nginx's default format:
//
//	CLIENT - USER [TIME] "REQUEST" STATUS BYTES "REFERER" "AGENT" LENGTH TIME [UPSTREAM] [CANARY] ADDRESS ...
//
// That format has no host, but a trailing host=HOST field can supply it. nginx escapes quotes in values, so a client
// cannot forge fields.
func parseNginx(head, rest string) (r Request, err error) {
	status, _, _ := strings.Cut(rest, " ")
	parts := strings.SplitN(rest, `"`, 5)
	f := strings.Fields(parts[len(parts)-1])
	r.Nginx.Status, _ = strconv.Atoi(status)
	if r.Nginx.Status <= 0 || len(parts) < 5 || len(f) < 9 || !isBracketed(f[2]) || !isBracketed(f[3]) {
		return r, errUnknownFormat
	}
	r.Nginx.Upstream, r.Nginx.Canary = emptyIfDash(strings.Trim(f[2], "[]")), emptyIfDash(strings.Trim(f[3], "[]"))
	r.Nginx.Forwarded = f[4] != "-"
	for _, field := range f[9:] {
		switch name, text, _ := strings.Cut(field, "="); name {
		case "host":
			r.Host = strings.Trim(text, `"`)
		case "scheme":
			r.Scheme = strings.Trim(text, `"`)
		}
	}
	client, _, _ := strings.Cut(head, " - ")
	r.Client = client[strings.LastIndexByte(client, ' ')+1:]
	return r, nil
}

func isBracketed(s string) bool { return strings.HasPrefix(s, "[") && strings.HasSuffix(s, "]") }

// emptyIfDash returns "" for the dash that logs use for a missing value, and s otherwise.
func emptyIfDash(s string) string {
	if s == "-" {
		return ""
	}
	return s
}

// setRequestLine sets Method and Target from an HTTP request line: METHOD TARGET PROTOCOL.
func (r *Request) setRequestLine(line string) {
	r.Method, line, _ = strings.Cut(line, " ")
	r.Target, _, _ = strings.Cut(line, " ")
}

// normalize brings the request's target, host, scheme and client address into a canonical form. It returns an error if
// the request cannot be replayed.
func (r *Request) normalize() error {
	if r.Nginx.Status != 0 { // nginx writes quotes and bytes outside of ASCII as \xHH
		r.Target = strings.ReplaceAll(r.Target, `\x`, "%")
	}
	u, err := url.ParseRequestURI(r.Target)
	if err != nil || r.Method == "" || strings.Trim(r.Method, "ABCDEFGHIJKLMNOPQRSTUVWXYZ-_") != "" ||
		r.Method == "-" || !strings.HasPrefix(u.RequestURI(), "/") {
		return errInvalidRequest
	}
	if u.Host != "" {
		r.Host, r.Target = u.Host, u.RequestURI()
	}
	r.Host = strings.ToLower(emptyIfDash(r.Host))
	if r.Host == "" && r.Nginx.Status == 0 || !IsHost(r.Host) {
		return errInvalidHost
	}
	if r.Scheme != "http" && r.Scheme != "https" {
		r.Scheme = ""
	}
	if both, err := netip.ParseAddrPort(r.Client); err == nil {
		r.Client = both.Addr().String()
	}
	return nil
}

// IsHost reports whether a lower-case string has only characters that are valid in a host and port.
func IsHost(s string) bool {
	return len(s) <= 260 && strings.Trim(s, "abcdefghijklmnopqrstuvwxyz0123456789.-_:[]") == ""
}
