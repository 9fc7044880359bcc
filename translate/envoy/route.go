package envoy

import (
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	previoushostsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/host/previous_hosts/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// ExactPath matches the path without its query.
func ExactPath(path string) *routev3.RouteMatch {
	return &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Path{Path: path}}
}

// PrefixPath matches by whole path segments. Envoy's path_separated_prefix accepts no trailing slash, and "/" works
// only as a plain prefix.
func PrefixPath(prefix string) *routev3.RouteMatch {
	prefix = strings.TrimRight(prefix, "/")
	if prefix == "" {
		return &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: "/"}}
	}
	return &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_PathSeparatedPrefix{PathSeparatedPrefix: prefix}}
}

// RegexPath matches the whole path, without its query.
func RegexPath(expr string) *routev3.RouteMatch {
	return &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_SafeRegex{SafeRegex: regex(expr)}}
}

// HeaderIs matches if any line of the header has the value.
func HeaderIs(name, value string) *routev3.HeaderMatcher { return header(name, exactMatch(value)) }

// HeaderLike matches if any line of the header matches the regex as a whole.
func HeaderLike(name, expr string) *routev3.HeaderMatcher { return header(name, regexMatch(expr)) }

// MethodIs matches the HTTP method, which Envoy treats as a header.
func MethodIs(method string) *routev3.HeaderMatcher { return HeaderIs(":method", method) }

// HeaderPresent matches if the header exists.
func HeaderPresent(name string) *routev3.HeaderMatcher {
	return &routev3.HeaderMatcher{Name: name,
		HeaderMatchSpecifier: &routev3.HeaderMatcher_PresentMatch{PresentMatch: true}}
}

// QueryIs matches the first value of a query parameter. Envoy compares the raw text that the client sent, in which most
// characters may be escaped.
func QueryIs(name, value string) *routev3.QueryParameterMatcher {
	if expr, ok := escapable(value); ok {
		return query(name, regexMatch(expr))
	}
	return query(name, exactMatch(value))
}

// unreserved are the characters that are never escaped in a URL (RFC 3986 2.3).
const unreserved = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~"

// escaped matches an escaped octet of a path.
var escaped = regexp.MustCompile(`%[0-9A-Fa-f]{2}`)

// Unescape removes unnecessary escapes from a path. Envoy does the same to the path of each request before it selects a
// route, so a match with such an escape would never apply.
func Unescape(path string) string {
	return escaped.ReplaceAllStringFunc(path, func(octet string) string {
		n, _ := strconv.ParseUint(octet[1:], 16, 8) // cannot fail: two hexadecimal digits
		if strings.ContainsRune(unreserved, rune(n)) {
			return string(rune(n))
		}
		return octet
	})
}

// escapable returns an expression for all encodings of a value in a query. ok is false if there is only one, because
// the value consists of unreserved characters.
func escapable(value string) (expr string, ok bool) {
	var b strings.Builder
	for _, c := range value {
		switch {
		case strings.ContainsRune(unreserved, c):
			b.WriteString(regexp.QuoteMeta(string(c)))
			continue
		case c == ' ':
			b.WriteString(`(?:%20|\+| )`)
		default:
			fmt.Fprintf(&b, "(?:(?i:%s)|%s)", url.QueryEscape(string(c)), regexp.QuoteMeta(string(c)))
		}
		ok = true
	}
	return b.String(), ok
}

// QueryLike matches the first value of a query parameter as a whole, as the client sent it: a space is %20 or +.
func QueryLike(name, expr string) *routev3.QueryParameterMatcher {
	return query(name, regexMatch(expr))
}

func header(name string, m *matcherv3.StringMatcher) *routev3.HeaderMatcher {
	return &routev3.HeaderMatcher{Name: name, HeaderMatchSpecifier: &routev3.HeaderMatcher_StringMatch{StringMatch: m}}
}

func query(name string, m *matcherv3.StringMatcher) *routev3.QueryParameterMatcher {
	return &routev3.QueryParameterMatcher{
		Name:                         name,
		QueryParameterMatchSpecifier: &routev3.QueryParameterMatcher_StringMatch{StringMatch: m},
	}
}

func exactMatch(value string) *matcherv3.StringMatcher {
	return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: value}}
}

func regexMatch(expr string) *matcherv3.StringMatcher {
	return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_SafeRegex{SafeRegex: regex(expr)}}
}

func regex(expr string) *matcherv3.RegexMatcher { return &matcherv3.RegexMatcher{Regex: expr} }

// DirectResponse answers with a status and no body.
func DirectResponse(status uint32) *routev3.Route_DirectResponse {
	return &routev3.Route_DirectResponse{DirectResponse: &routev3.DirectResponseAction{Status: status}}
}

// SetHeader replaces a header, or adds it if it is missing.
func SetHeader(name, value string) *corev3.HeaderValueOption {
	return headerOption(name, value, corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD)
}

// AddHeader appends a line to a header.
func AddHeader(name, value string) *corev3.HeaderValueOption {
	return headerOption(name, value, corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD)
}

// headerOption escapes the value, because Envoy treats "%" as the start of a format operator. It keeps empty values,
// because the user asked for them.
func headerOption(name, value string, action corev3.HeaderValueOption_HeaderAppendAction) *corev3.HeaderValueOption {
	return &corev3.HeaderValueOption{
		Header:         &corev3.HeaderValue{Key: name, Value: strings.ReplaceAll(value, "%", "%%")},
		AppendAction:   action,
		KeepEmptyValue: true,
	}
}

// StreamIdle is how long a request may be silent in both directions before Envoy ends it, unless its route has its own
// limit. It is the default of the connection manager.
const StreamIdle = 5 * time.Minute

// Forward routes requests to weighted clusters. A cluster that does not exist answers 500 for its share, as the Gateway
// API requires for invalid backends. The timeout is always set, because Envoy's default is 15 s; 0 = none. The sum of
// the weights must be above 0: Envoy rejects 0.
func Forward(clusters []*routev3.WeightedCluster_ClusterWeight, timeout time.Duration) *routev3.RouteAction {
	a := &routev3.RouteAction{
		ClusterNotFoundResponseCode: routev3.RouteAction_INTERNAL_SERVER_ERROR,
		Timeout:                     durationpb.New(timeout),
	}
	if len(clusters) == 1 && plain(clusters[0]) {
		a.ClusterSpecifier = &routev3.RouteAction_Cluster{Cluster: clusters[0].Name}
		return a
	}
	a.ClusterSpecifier = &routev3.RouteAction_WeightedClusters{WeightedClusters: &routev3.WeightedCluster{
		Clusters: clusters}}
	return a
}

func plain(c *routev3.WeightedCluster_ClusterWeight) bool {
	return len(c.RequestHeadersToAdd)+len(c.RequestHeadersToRemove)+len(c.ResponseHeadersToAdd)+len(
		c.ResponseHeadersToRemove) == 0 &&
		c.HostRewriteSpecifier == nil && len(c.TypedPerFilterConfig) == 0
}

// Weighted returns the share of one cluster.
func Weighted(cluster string, weight uint32) *routev3.WeightedCluster_ClusterWeight {
	return &routev3.WeightedCluster_ClusterWeight{Name: cluster, Weight: wrapperspb.UInt32(weight)}
}

// Mirror copies requests to a cluster, which sees the Host header unchanged.
func Mirror(cluster string, perMillion uint32) *routev3.RouteAction_RequestMirrorPolicy {
	p := &routev3.RouteAction_RequestMirrorPolicy{Cluster: cluster, DisableShadowHostSuffixAppend: true}
	if perMillion < 1_000_000 {
		p.RuntimeFraction = PerMillion(perMillion)
	}
	return p
}

// PerMillion returns a fraction of the requests.
func PerMillion(n uint32) *corev3.RuntimeFractionalPercent {
	return &corev3.RuntimeFractionalPercent{DefaultValue: &typev3.FractionalPercent{Numerator: n,
		Denominator: typev3.FractionalPercent_MILLION}}
}

// PathRewrite is a regex with its substitution, the only kind of rewrite that avoids double slashes.
type PathRewrite = matcherv3.RegexMatchAndSubstitute

// ReplacePrefix replaces a matched prefix by whole segments. Envoy's own prefix_rewrite turns "/a" into "//a" with
// replacement "/", and into "/new//a" with "/new/". ReplacePrefix therefore trims the slashes of both arguments, and
// the regex restores the slash after the prefix if it is needed.
func ReplacePrefix(prefix, replacement string) *PathRewrite {
	prefix, replacement = strings.TrimRight(prefix, "/"), strings.TrimRight(replacement, "/")
	if replacement == "" {
		return substitute("^"+regexp.QuoteMeta(prefix)+"/*", "/")
	}
	replacement = withLeadingSlash(replacement)
	if prefix == "" {
		return substitute("^/", escapeSubstitution(replacement)+"/")
	}
	return substitute("^"+regexp.QuoteMeta(prefix), escapeSubstitution(replacement))
}

// ReplacePath replaces the whole path and keeps the query.
func ReplacePath(path string) *PathRewrite {
	return substitute(`^/[^?]*`, escapeSubstitution(withLeadingSlash(path)))
}

// withLeadingSlash adds a missing leading slash: a request path must have one, and Envoy interprets an empty path as
// "keep the old one".
func withLeadingSlash(path string) string {
	if strings.HasPrefix(path, "/") {
		return path
	}
	return "/" + path
}

func substitute(expr, with string) *PathRewrite {
	return &PathRewrite{Pattern: regex(expr), Substitution: with}
}

// escapeSubstitution escapes backslashes, which would begin a group reference in RE2.
func escapeSubstitution(s string) string { return strings.ReplaceAll(s, `\`, `\\`) }

// retryOn lists the failures after which a rule with a retry policy retries any request. "unavailable" is the gRPC
// status of a call that the backend has not begun to process.
const retryOn = unsentFailures + ",unavailable,retriable-status-codes"

// avoidFailedHosts makes a retry avoid the endpoints that have already failed, if Envoy finds another one within
// hostAttempts choices. The limit is high because least-request load balancing prefers an endpoint that fails at once:
// it has the fewest active requests. With two endpoints and 5 attempts, one retry in four chose the failed one again.
var avoidFailedHosts = []*routev3.RetryPolicy_RetryHostPredicate{{
	Name: "envoy.retry_host_predicates.previous_hosts",
	ConfigType: &routev3.RetryPolicy_RetryHostPredicate_TypedConfig{TypedConfig: mustAny(
		&previoushostsv3.PreviousHostsPredicate{})},
}}

const hostAttempts = 30

// hashedHostAttempts replaces hostAttempts where a backend may use consistent hashing. Maglev retries with neighbours
// in its table, and for one pair of addresses in a few hundred, 30 neighbours can all be the same endpoint.
const hashedHostAttempts = 300

// Retry returns a policy that retries failed attempts, on another endpoint if possible. It also retries attempts that
// exceed perTry (0 = no limit), which Envoy counts as "reset"; codes do not cover them, not even 504.
func Retry(attempts uint32, codes []uint32, backoff, perTry time.Duration) *routev3.RetryPolicy {
	p := &routev3.RetryPolicy{
		RetryOn:                       retryOn,
		NumRetries:                    wrapperspb.UInt32(attempts),
		RetriableStatusCodes:          codes,
		RetryHostPredicate:            avoidFailedHosts,
		HostSelectionRetryMaxAttempts: hostAttempts,
	}
	if backoff > 0 {
		p.RetryBackOff = &routev3.RetryPolicy_RetryBackOff{BaseInterval: durationpb.New(backoff)}
	}
	if perTry > 0 {
		p.RetryOn, p.PerTryTimeout = "reset,"+retryOn, durationpb.New(perTry)
	}
	return p
}

// LimitAfterInterim makes the timeout of an attempt hold after an interim response such as 100, which any client can
// ask for. Envoy then ignores the per-try timeout, but not the idle timeout. That must expire first, because the
// per-try timeout cancels it.
func LimitAfterInterim(p *routev3.RetryPolicy) {
	p.PerTryIdleTimeout = durationpb.New(max(p.PerTryTimeout.AsDuration()-time.Millisecond, 0))
}

// NoRetry returns a retry policy without conditions. Safe methods are still retried, unless NumRetries is set to 0.
func NoRetry() *routev3.RetryPolicy { return &routev3.RetryPolicy{} }

// RetryUnanswered retries a GET once if it got no response at all. It takes the place of RetryUnsent below the format
// level UnsentRetries.
var RetryUnanswered = &routev3.RetryPolicy{
	RetryOn:                       "reset,connect-failure",
	NumRetries:                    wrapperspb.UInt32(1),
	RetriableRequestHeaders:       []*routev3.HeaderMatcher{MethodIs("GET")},
	RetryHostPredicate:            avoidFailedHosts,
	HostSelectionRetryMaxAttempts: hostAttempts,
}
