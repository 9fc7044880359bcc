package nginx

import (
	"cmp"
	"errors"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// snippet is what the directives of a snippet, or of a location in it, ask for. A snippet is converted only if all its
// directives are known, since any other one may restrict access.
type snippet struct {
	from              *settings
	key               string
	request, response edits
	input             edits    // changes of the request itself, which gRPC gets too, and which request overrides
	answer            []filter // nil if requests go on
	locations         []snippetLocation
	server            *redirectServer
	annotations       [][2]string // names and values of the annotations that some directives stand for

	status            int // of an answer that is no redirect
	body, contentType string
	defaultType       string
	declared          snippetLocation // zero unless these are the directives of such a location
	refuses           bool            // it has `deny all`
	findings          *[]finding
}

// finding is a verdict that counts only if the whole snippet is converted.
type finding struct {
	verdict convert.Verdict
	message string
}

// level is where nginx puts a snippet.
type level int

const (
	inMain level = iota
	inHTTP
	inServer
	inLocation
	inOwnLocation // a location that the snippet itself declares
)

// readSnippet converts the snippet of a key. It returns an empty one if there is none, or if it denies.
func readSnippet(from *settings, key string, at level) snippet {
	s := snippet{from: from, key: key, findings: new([]finding)}
	all, err := parseDirectives(from.text(key))
	if err == nil {
		err = s.read(all, at)
	}
	if err != nil {
		from.deny(key, err.Error()+". Express the snippet with filters and policies")
		return snippet{}
	}
	for _, f := range *s.findings {
		from.judge(key, f.verdict, f.message)
	}
	differs := slices.ContainsFunc(*s.findings, func(f finding) bool { return f.verdict != convert.NoEffect })
	if s.hasEffect() && !differs {
		from.judge(key, convert.Exact, "")
	}
	return s
}

func (s *snippet) hasEffect() bool {
	return len(s.request)+len(s.response)+len(s.input)+len(s.answer)+len(s.locations) > 0 || s.server != nil
}

func (s *snippet) note(verdict convert.Verdict, message string) {
	*s.findings = append(*s.findings, finding{verdict, message})
}

// idle matches the directives that ask for what Envoy does anyway, or that repeat a default of ingress-nginx.
var idle = regexp.MustCompile(`(?i)^(proxy_http_version 1\.1|server_tokens off|log_not_found off|` +
	`proxy_(buffering|request_buffering|redirect) off|(sendfile|tcp_nodelay|tcp_nopush) (on|off)|` +
	`proxy_cache_bypass \$http_upgrade|proxy_set_header (Upgrade \$http_upgrade|` +
	`Connection (upgrade|\$connection_upgrade|\$http_connection|)|(Host|X-Forwarded-Host) \$(http_|best_http_)?host|` +
	`(X-Real-IP|X-Forwarded-For) \$(remote_addr|proxy_add_x_forwarded_for)|X-Request-ID \$req_id|` +
	`(X-Forwarded-Proto|X-Scheme) \$(pass_access_)?scheme|X-Forwarded-Port \$(server|pass)_port))$`)

func (s *snippet) read(all []directive, at level) error {
	for _, d := range all {
		switch {
		case d.name == "location" && d.block != nil && at == inServer:
			if err := s.readLocation(d); err != nil {
				return err
			}
		case d.name == "server" && at == inHTTP && s.readServer(d):
		case s.dropsUnderscores(d):
			return errors.New("it drops headers with underscores, which enable-underscores-in-headers admits on the " +
				"whole Gateway")
		case d.block == nil && idle.MatchString(d.String()), s.readInert(d, at):
		case d.block != nil, at == inMain, at == inHTTP && (d.name == "return" || d.name == "rewrite"):
			return unsupported(d.name)
		case strings.EqualFold(d.String(), "proxy_set_header X-Forwarded-Proto https"):
			s.note(convert.Different, "X-Forwarded-Proto has the scheme of the request")
		case !s.readDirective(d, at):
			return unsupported(d.name)
		}
	}
	if s.refuses && s.answer == nil && s.status == 0 { // return comes before deny
		s.status = 403
	}
	if s.status != 0 {
		response := Map{"status": s.status}
		if s.body != "" {
			response["body"], response["contentType"] = s.body, s.typeOfText()
		}
		s.answer = []filter{{suffix: "answer", spec: Map{"directResponse": response}}}
	}
	return nil
}

// mimeTypes has the extensions of nginx's mime.types that a fixed text is likely to have.
var mimeTypes = map[string]string{".txt": "text/plain", ".html": "text/html", ".htm": "text/html", ".css": "text/css",
	".xml": "text/xml", ".js": "application/javascript", ".json": "application/json", ".svg": "image/svg+xml",
	".ico": "image/x-icon", ".rss": "application/rss+xml", ".atom": "application/atom+xml"}

// typeOfText returns the Content-Type of a fixed text. nginx prefers the type of the requested extension to a default.
func (s *snippet) typeOfText() string {
	if s.contentType != "" {
		return s.contentType
	}
	extension := strings.ToLower(path.Ext(strings.TrimSuffix(s.declared.path, "$")))
	chosen := cmp.Or(mimeTypes[extension], s.defaultType, s.from.configMap().checked("default-type", fixedValue),
		"text/html")
	if s.declared.modifier != "=" || extension != "" && mimeTypes[extension] == "" {
		s.note(convert.Different, "its text is always "+chosen+", where nginx takes the type from the extension of "+
			"the requested path")
	}
	return chosen
}

// readDirective reports whether a directive is converted.
func (s *snippet) readDirective(d directive, at level) bool {
	switch n := len(d.args); {
	case moreHeaders.MatchString(d.name):
		return s.readMoreHeaders(d, at)
	case d.name == "add_header" && (n == 2 || n == 3 && d.args[2] == "always"):
		s.readAddHeader(d.args[0], d.args[1], n == 3, at)
	case d.name == "proxy_hide_header" && n == 1:
		s.editResponse(hide, d.args[0], "")
	case d.name == "proxy_set_header" && n == 2:
		return s.readRequestHeader(d.args[0], d.args[1], at)
	case d.name == "return" && (n == 1 || n == 2):
		return s.readReturn(d.args)
	case d.name == "rewrite" && n == 3:
		return s.readRewrite(d.args[0], d.args[1], d.args[2])
	case at != inOwnLocation || n != 1:
		return false
	case d.name == "deny" && d.args[0] == "all":
		s.refuses = true
	case d.name == "default_type" && fixedValue.MatchString(d.args[0]):
		s.defaultType = d.args[0]
	default:
		return false
	}
	return true
}

var (
	moreHeaders = regexp.MustCompile(`^more_(set|clear)(_input)?_headers$`)
	// readByNginx matches the headers of a request that nginx itself reads or replaces after a snippet has changed
	// them.
	readByNginx = regexp.MustCompile(`(?i)^(authorization|cookie|origin|x-(real-ip|scheme|request-id|forwarded-.*))$`)
)

func (s *snippet) readMoreHeaders(d directive, at level) bool {
	for _, arg := range d.args {
		name, value, _ := strings.Cut(arg, ":")
		name = strings.TrimSpace(name)
		if strings.HasPrefix(name, "-") { // an option that chooses responses
			return false
		}
		if strings.HasPrefix(d.name, "more_clear") {
			value = ""
		}
		if !strings.Contains(d.name, "input") {
			s.editResponse(set, name, value)
		} else if at != inLocation || readByNginx.MatchString(name) || !s.editRequest(&s.input, name, value) {
			return false
		}
	}
	return len(d.args) > 0
}

func (s *snippet) readAddHeader(name, value string, always bool, at level) {
	if at == inOwnLocation && strings.EqualFold(name, "Content-Type") && fixedValue.MatchString(value) {
		s.contentType = value
	} else if value != "" {
		s.editResponse(add, name, value)
		if !always {
			s.note(convert.Different, "add_header applies to all responses, whatever their status")
		}
	}
}

// editResponse adds an edit. A header of a response keeps no request out, so losing one does not deny.
func (s *snippet) editResponse(a action, name, value string) {
	value = oneLine(value)
	switch {
	case !headerName.MatchString(name) || envoy.CheckHeader(name) != nil:
		s.note(convert.NotConverted, "no filter can change the header "+name+". Leave it to Envoy, or to the backend")
	case value != "" && !isFixed(value):
		s.note(convert.NotConverted, name+" is not sent: a filter sets a line of ASCII, without variables. Send it "+
			"from the backend")
	default:
		s.response = append(s.response, edit{a, name, value, s.from, s.key})
	}
}

func (s *snippet) readRequestHeader(name, value string, at level) bool {
	if at != inLocation {
		s.note(convert.NoEffect, "nginx ignores proxy_set_header here, since each location has its own")
		return true
	}
	return s.editRequest(&s.request, name, value)
}

// editRequest adds an edit to a list, and reports whether a filter can change that header.
func (s *snippet) editRequest(list *edits, name, value string) bool {
	value = oneLine(value)
	switch {
	case !headerName.MatchString(name) || envoy.CheckHeader(name) != nil:
		return false
	case value != "" && !isFixed(value): // a client could forge the header if it stayed
		value = ""
		s.note(convert.NotConverted, name+" is removed: a filter sets a line of ASCII, without variables. Set it "+
			"elsewhere")
	}
	*list = append(*list, edit{set, name, value, s.from, s.key})
	return true
}

// oneLine joins the lines of a value, as clients do with a folded header.
func oneLine(value string) string {
	if strings.ContainsAny(value, "\r\n\t") {
		return strings.Join(strings.Fields(value), " ")
	}
	return strings.TrimSpace(value)
}

var absoluteURL = regexp.MustCompile(`^(https?://|\$scheme)`)

// readReturn converts `return CODE [TEXT]`, `return CODE URL` and `return URL`. The first one wins.
func (s *snippet) readReturn(args []string) bool {
	if len(args) == 1 && absoluteURL.MatchString(args[0]) {
		args = []string{"302", args[0]}
	}
	code, _ := strconv.Atoi(args[0])
	text := strings.Join(args[1:], "")
	switch {
	case s.answer != nil || s.status != 0:
		return true
	case slices.Contains(redirectCodes, code) && isFixed(text):
		s.answer = fixedRedirect(text, code)
	case slices.Contains(redirectCodes, code):
		s.answer = redirectTo(text, code, "")
		if !strings.HasSuffix(text, "$request_uri") {
			s.note(convert.Different, "the redirect keeps the query")
		}
	case code == 444:
		s.status = 403
		s.note(convert.Different, "requests get 403 where nginx closes the connection")
	case code >= 200 && code <= 599 && !strings.Contains(text, "$"):
		s.status, s.body = code, text
	}
	return s.answer != nil || s.status != 0
}

// everyPath has the expressions that match all paths, with the end of a target that repeats the path.
var everyPath = map[string]string{"^": "", "^/": "", "^.*$": "", ".*": "", "(.*)": "$1", "^(.*)": "$1", "^(.*)$": "$1",
	"^/(.*)": "/$1", "^/(.*)$": "/$1"}

// readRewrite converts a rewrite that redirects every request. It keeps the query, unless its target ends with a "?".
func (s *snippet) readRewrite(pattern, target, flag string) bool {
	code := map[string]int{"permanent": 301, "redirect": 302}[flag]
	whole, all := everyPath[pattern]
	if !all || code == 0 {
		return false
	}
	if bare, dropsQuery := strings.CutSuffix(target, "?"); dropsQuery {
		return s.readReturn([]string{strconv.Itoa(code), bare})
	}
	if origin, repeats := strings.CutSuffix(target, whole); repeats && whole != "" {
		target = origin + "$request_uri"
	}
	if s.answer == nil && s.status == 0 && !strings.ContainsAny(target, "?#") {
		s.answer = redirectTo(target, code, "")
	}
	return s.answer != nil || s.status != 0
}
