package envoy

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/structpb"
)

// A query may hold a token, a key or the code of a login. Any filter may answer before the policy that reads it has
// run, so no filter can hide it. Logs and spans read the metadata of the virtual host instead.

// The namespaces of a virtual host's metadata that hide all queries, and those with a parameter code.
const hidesQueries, hidesCodes = "fleetgate.queries", "fleetgate.codes"

// HideQueries returns the bytes to append to a marshalled VirtualHost, so that logs and spans show none of its queries,
// or only none with the code of a login.
func HideQueries(all bool) []byte {
	namespace := hidesCodes
	if all {
		namespace = hidesQueries
	}
	const vhostMetadata = 24
	return appendBytes(nil, vhostMetadata,
		mustMarshal(&corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{namespace: {}}}))
}

// A pathCommand is a command of formats that yields the path with its query. Its twins are formats without the final
// percent sign, so that a length can follow.
type pathCommand struct {
	written *regexp.Regexp // its group is the optional length
	bare    string         // never shows the query
	guarded string         // shows the query unless it may hold credentials
}

// newPathCommand takes the path as an expression of CEL, and as a source of the command PATH. The guarded expression
// fails if the query must be hidden, and also if no virtual host is known. After 421, a client sends the same URL to a
// host that may have a policy.
func newPathCommand(written, expr, source string) pathCommand {
	const metadata = "xds.virtual_host_metadata.filter_metadata"
	const hidden = "'" + hidesQueries + "' in " + metadata + " || '" + hidesCodes + "' in " + metadata +
		" && request.query.contains('code=') || response.code == 421"
	return pathCommand{regexp.MustCompile(`^%(?:` + written + `)(:[0-9]+)?%$`), "%PATH(NQ:" + source + ")",
		`%COALESCE({"operators":[{"command":"CEL","param":"` + hidden + " ? request.headers[''] : " + expr + `"},` +
			`{"command":"PATH","param":"NQ:` + source + `"}]})`}
}

var (
	originalPath = newPathCommand(`(?:REQ|REQUEST_HEADER)\((?i:x-envoy-original-path\?:path)\)|PATH`,
		"'x-envoy-original-path' in request.headers ? request.headers['x-envoy-original-path'] : request.path",
		"ORIG_OR_PATH")
	currentPath = newPathCommand(`(?:REQ|REQUEST_HEADER)\((?i::path)\)`, "request.path", "PATH")
)

// withoutQuery replaces the commands of a format that show the query, for all requests or only where it must be hidden.
func withoutQuery(format string, always bool) string {
	return nextCommand.ReplaceAllStringFunc(format, func(command string) string {
		for _, c := range []pathCommand{originalPath, currentPath} {
			switch found := c.written.FindStringSubmatch(command); {
			case found != nil && always:
				return c.bare + found[1] + "%"
			case found != nil:
				return c.guarded + found[1] + "%"
			}
		}
		return command
	})
}

// nextCommand finds every command and escaped percent sign, so that the end of one is not taken for a beginning.
var nextCommand = regexp.MustCompile(`%%|` + strings.TrimPrefix(command.String(), "^"))

// withoutQuery returns an HTTP log whose format and fields have passed the function of that name.
func (l AccessLog) withoutQuery(always bool) AccessLog {
	if l.Format == "" {
		l.Format = accessFormat
	}
	l.Format, l.Fields = withoutQuery(l.Format, always), maps.Clone(l.fields())
	for name, format := range l.Fields {
		l.Fields[name] = withoutQuery(format, always)
	}
	return l
}

// showsQuery reports whether an HTTP log has a command that withoutQuery replaces.
func (l AccessLog) showsQuery() bool {
	if l.JSON || l.Collector {
		return !maps.Equal(l.withoutQuery(true).Fields, l.fields())
	}
	return l.Format == "" || l.withoutQuery(true).Format != l.Format
}

// requestLogs returns the loggers of an HTTP connection manager. Requests without a query have a logger of their own,
// which spares them the expression.
func requestLogs(l AccessLog) ([]*accesslogv3.AccessLog, error) {
	plain, err := accessLogs(l, accessFormat)
	if len(plain) == 0 || !l.HidesQueries || !l.showsQuery() {
		return plain, err
	}
	guarded, err := accessLogs(l.withoutQuery(false), "")
	if err != nil {
		return nil, err
	}
	plain[0].Filter, guarded[0].Filter = hasQuery(false), hasQuery(true)
	return append(plain, guarded...), nil
}

func hasQuery(want bool) *accesslogv3.AccessLogFilter {
	m := header(":path", &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Contains{Contains: "?"}})
	m.InvertMatch, m.TreatMissingHeaderAsEmpty = !want, true
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_HeaderFilter{
		HeaderFilter: &accesslogv3.HeaderFilter{Header: m}}}
}

// urlAttribute is the attribute in which Envoy gives a span the URL, with at most 256 bytes of the path.
const urlAttribute = "http.url"

// attributes returns those of each span, with one that replaces Envoy's own URL. Only sampled spans evaluate them.
func (t *Tracing) attributes() []Attribute {
	if !t.HidesQueries || slices.ContainsFunc(t.Attributes, func(a Attribute) bool { return a.Name == urlAttribute }) {
		return t.Attributes
	}
	return append(slices.Clip(t.Attributes), Attribute{Name: urlAttribute,
		Format: "%REQ(X-FORWARDED-PROTO)%://%REQ(:AUTHORITY)%" + originalPath.guarded + ":256%"})
}
