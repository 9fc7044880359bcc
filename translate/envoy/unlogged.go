package envoy

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fleetgate/fleetgate/translate/internal/querymark"
)

// A query string may hold a token, an API key or an OIDC authorization code. A filter cannot reliably hide it from
// logs, because an earlier filter may answer the request first. Instead, logs and spans read the metadata of the
// virtual host to decide whether to show the query.

// These namespaces in a virtual host's metadata hide queries. The first hides all queries, and the second hides only
// the queries with a "code" parameter.
const hideQueriesNamespace, hideCodesNamespace = "fleetgate.queries", "fleetgate.codes"

// HideQueries returns the bytes to append to a marshalled VirtualHost so that logs and spans hide its queries. If all
// is false, they hide only the queries with an authorization code.
func HideQueries(all bool) []byte {
	namespace := hideCodesNamespace
	if all {
		namespace = hideQueriesNamespace
	}
	const vhostMetadata = 24
	return appendBytes(slices.Clone(querymark.OnInHost), vhostMetadata,
		mustMarshal(&corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{namespace: {}}}))
}

// A pathCommand is a command of Envoy's format strings that yields the path with its query, together with two
// replacements for it. The replacements lack the final percent sign, so that a maximum length can follow.
type pathCommand struct {
	pattern             *regexp.Regexp // matches the command; its group is the optional maximum length
	withoutQueryCommand string         // never shows the query
	safeQueryCommand    string         // shows the query unless it may hold credentials
}

// newPathCommand returns a pathCommand. Its arguments are a regular expression for the command's spellings, a CEL
// expression for the path, and the option that selects the same path in Envoy's PATH command.
//
// If the query must be hidden or no virtual host is known, the CEL expression in safeQueryCommand fails on purpose, and
// Envoy falls back to the path without its query. The expression also fails for status 421, because the client then
// sends the same URL to another virtual host, whose policy may treat the query as credentials.
func newPathCommand(written, expr, source string) pathCommand {
	const metadata = "xds.virtual_host_metadata.filter_metadata"
	const hidden = "'" + hideQueriesNamespace + "' in " + metadata + " || '" + hideCodesNamespace + "' in " + metadata +
		" && request.query.contains('code=') || response.code == 421"
	return pathCommand{regexp.MustCompile(`^%(?:` + written + `)(:[0-9]+)?%$`), "%PATH(NQ:" + source + ")",
		`%COALESCE({"operators":[{"command":"CEL","param":"` + hidden + " ? request.headers[''] : " + expr + `"},` +
			`{"command":"PATH","param":"NQ:` + source + `"}]})`}
}

var (
	originalPathCommand = newPathCommand(`(?:REQ|REQUEST_HEADER)\((?i:x-envoy-original-path\?:path)\)|PATH`,
		"'x-envoy-original-path' in request.headers ? request.headers['x-envoy-original-path'] : request.path",
		"ORIG_OR_PATH")
	currentPathCommand = newPathCommand(`(?:REQ|REQUEST_HEADER)\((?i::path)\)`, "request.path", "PATH")
)

// hideQueryInFormat replaces the commands in a format string that show the query. If always is set, the result hides
// the query of every request. Otherwise it hides only the queries that may hold credentials.
func hideQueryInFormat(format string, always bool) string {
	return commandOrEscapeRE.ReplaceAllStringFunc(format, func(command string) string {
		for _, c := range []pathCommand{originalPathCommand, currentPathCommand} {
			switch found := c.pattern.FindStringSubmatch(command); {
			case found != nil && always:
				return c.withoutQueryCommand + found[1] + "%"
			case found != nil:
				return c.safeQueryCommand + found[1] + "%"
			}
		}
		return command
	})
}

// commandOrEscapeRE matches every command and every escaped percent sign in an Envoy format string. Matching them all
// keeps the % that ends one command from being mistaken for the start of another.
var commandOrEscapeRE = regexp.MustCompile(`%%|` + strings.TrimPrefix(command.String(), "^"))

// withoutQuery returns a copy of an HTTP access log whose format and fields hide query strings. If always is set, it
// hides the query of every request. Otherwise it hides only the queries that may hold credentials.
func (l AccessLog) withoutQuery(always bool) AccessLog {
	if l.Format == "" {
		l.Format = accessFormat
	}
	l.Format, l.Fields = hideQueryInFormat(l.Format, always), maps.Clone(l.fields())
	for name, format := range l.Fields {
		l.Fields[name] = hideQueryInFormat(format, always)
	}
	return l
}

// showsQuery reports whether the format or the fields of an HTTP access log include the query string.
func (l AccessLog) showsQuery() bool {
	if l.JSON || l.Collector {
		return !maps.Equal(l.withoutQuery(true).Fields, l.fields())
	}
	return l.Format == "" || l.withoutQuery(true).Format != l.Format
}

// urlAttribute is the span attribute in which Envoy records the URL, with at most 256 bytes of the path.
const urlAttribute = "http.url"

// attributes returns the attributes of each span. If query strings must be hidden, it adds an http.url attribute
// without them, which overrides the http.url that Envoy records. Envoy evaluates the attributes only for sampled spans.
func (t *Tracing) attributes() []Attribute {
	if !t.HidesQueries || slices.ContainsFunc(t.Attributes, func(a Attribute) bool { return a.Name == urlAttribute }) {
		return t.Attributes
	}
	return append(slices.Clip(t.Attributes), Attribute{Name: urlAttribute,
		Format: "%REQ(X-FORWARDED-PROTO)%://" + requestedHost + originalPathCommand.safeQueryCommand + ":256%"})
}
