package feature

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/frozen"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

const (
	// maxRequestsPerPeriod is the highest number of requests per period that a rate limit may allow. A request costs
	// resource.LimiterTokens divided by that number, rounded down, and this bound keeps the rounding error below 1%.
	maxRequestsPerPeriod = resource.LimiterTokens / 100
	// maxClientKeyLength is how many bytes of a header or claim a per-client rate limit uses to tell clients apart.
	// These bytes are sent in an HTTP/2 header to the proxy's limiter listener. An oversized header would close that
	// connection, which the requests of all clients share.
	maxClientKeyLength = 8192
	// limiterTimeout is the timeout of a call to the proxy's limiter listener. That listener is in the same Envoy
	// process, so a call times out only if the worker thread itself is stalled.
	limiterTimeout = 10 * time.Second
)

// These patterns match the header and claim names that are safe to embed in Envoy's format strings.
var (
	safeHeaderNamePattern = regexp.MustCompile(`^[A-Za-z0-9_.-]+$`)
	safeClaimNamePattern  = regexp.MustCompile(`^[A-Za-z0-9_.:/@#~+\\-]+$`)
)

// rateLimit is a validated rate limit.
type rateLimit struct {
	// id is a hash of the limit's settings and of the policy's namespace and name. It does not depend on the limit's
	// position in the list.
	id string
	// Limits are also sorted by description, so it is built only from the fixed texts in package frozen.
	description  string
	requests     int
	class        resource.BucketClass
	clientFormat string // format string that expands to the client's identity
	keyIsHashed  bool   // the limiter hashes the bucket name, which may be long or confidential
	needsAuth    bool   // the limit reads a claim, or a header that authentication sets
	global       bool
	match        *v1alpha1.RequestMatch
	condition    condition // selects the requests to count; nil selects all
}

// tokensPerRequest returns the number of tokens that a request takes from the bucket.
func (l rateLimit) tokensPerRequest() int { return resource.LimiterTokens / l.requests }

// bucketKeyFormat returns the Envoy format string that expands to the name of a request's token bucket. The name is
// sent in a header, whose value must not end with a space. A claim can end with one, so ";" is appended.
func (l rateLimit) bucketKeyFormat() string { return l.id + ":" + l.clientFormat + ";" }

// retryAfterSeconds returns how many seconds an empty bucket needs to refill enough for one request.
func (l rateLimit) retryAfterSeconds() int {
	return (int(l.class.Length.Seconds()) + l.requests - 1) / l.requests
}

// addPreAuthLimits adds the rate limits that do not depend on authentication. They run first, so that they also protect
// the authentication step.
func addPreAuthLimits(g *AccessPolicyCompiler) error {
	all, err := rateLimitsOf(g)
	var texts []string
	for _, l := range all {
		texts = append(texts, l.description)
	}
	if slices.ContainsFunc(all, func(l rateLimit) bool { return l.condition != nil }) {
		for _, l := range all {
			g.Limits = append(g.Limits, g.newAccessRule(false, l.condition, l.match, l.description))
		}
	}
	if len(all) > 0 {
		g.describeSetting("rateLimits", strings.Join(texts, "; "))
	}
	all = slices.DeleteFunc(all, func(l rateLimit) bool { return l.needsAuth })
	if len(all) > 0 {
		addLimiterStage(g, all)
	}
	return err
}

// addPostAuthLimits adds the rate limits that depend on claims or on headers that authentication sets.
func addPostAuthLimits(g *AccessPolicyCompiler) error {
	all, err := rateLimitsOf(g)
	all = slices.DeleteFunc(all, func(l rateLimit) bool { return !l.needsAuth })
	if len(all) > 0 {
		addLimiterStage(g, all)
	}
	countsAll := func(l rateLimit) bool { return l.match == nil }
	if len(g.Anonymous) > 0 && slices.ContainsFunc(all, countsAll) && g.Allows(format.EverydayTraffic) {
		g.addNotice("rateLimits", "all requests that need no authentication share one bucket of a limit by user: "+
			"give the limit a match for the claim iss, or for the header that it counts by")
	}
	return err
}

// addLimiterStage adds the stage that counts a request against the given limits.
func addLimiterStage(g *AccessPolicyCompiler, limits []rateLimit) {
	ask := limiterFilter(limits, g.Allows(format.EverydayTraffic))
	if g.ReportOnly {
		reportOverLimit(g, ask)
	}
	if counted := addCostFlagFilters(g, limits); g.allowsFastPath() {
		addLimitFastPath(g, limits, ask, counted)
	} else {
		g.enableOnlyIf(ask, counted)
	}
	g.addFilters(g.markerFilters("rateLimits")...)
	g.addPausingFilters(ask)
}

// rateLimitsOf returns the distinct rate limits of a policy, sorted by their number of requests.
func rateLimitsOf(g *AccessPolicyCompiler) (out []rateLimit, _ error) {
	if n := len(g.Spec.RateLimits); n > resource.LimiterCharges {
		return nil, fmt.Errorf("there are %d limits: keep at most %d", n, resource.LimiterCharges)
	}
	for i, in := range g.Spec.RateLimits {
		l, err := parseLimit(g, in)
		if err != nil {
			return nil, fmt.Errorf("entry %d: %w", i, err)
		}
		out = append(out, l)
	}
	slices.SortFunc(out, func(a, b rateLimit) int {
		return cmp.Or(a.requests-b.requests, cmp.Compare(a.description, b.description))
	})
	return slices.CompactFunc(out, func(a, b rateLimit) bool { return a.id == b.id }), nil
}

func parseLimit(g *AccessPolicyCompiler, in v1alpha1.RateLimit) (rateLimit, error) {
	period := slices.IndexFunc(resource.Periods[:], func(p resource.Period) bool {
		return strings.EqualFold(p.Name, string(in.Per))
	})
	l := rateLimit{requests: int(in.Requests), global: in.Scope == v1alpha1.ScopeGlobal}
	switch {
	case in.Requests < 1 || in.Requests > maxRequestsPerPeriod:
		return l, fmt.Errorf("requests is %d: give a number from 1 to %d", in.Requests, maxRequestsPerPeriod)
	case period < 0:
		return l, fmt.Errorf("per is %q: write Second, Minute, Hour or Day", in.Per)
	case !l.global && in.Scope != "" && in.Scope != v1alpha1.ScopeProxy:
		return l, fmt.Errorf("scope is %q: write Proxy or Global", in.Scope)
	}
	l.class = resource.BucketClass{Period: resource.Periods[period], Shared: in.By == nil}
	l.description = fmt.Sprintf(frozen.LimitRate, l.requests, l.class.Name)
	if in.By != nil {
		if err := l.countPerClient(g, *in.By); err != nil {
			return l, err
		}
	}
	if in.Match != nil {
		if err := l.setMatch(g, in.Match); err != nil {
			return l, fmt.Errorf("match: %w", err)
		}
	}
	if l.global {
		l.description += frozen.LimitAllProxies
	} else {
		l.description += frozen.LimitPerProxy
	}
	l.id = "limit-" + limitID(g.Policy, in)
	return l, nil
}

// limitID returns a hash of a rate limit's settings and of its policy's namespace and name. The hash names the limit's
// buckets. It has 128 bits, so that no tenant can find a policy name whose hash collides with another tenant's.
func limitID(policy record.Object, in v1alpha1.RateLimit) string {
	var by v1alpha1.LimitKey
	if in.By != nil {
		by = *in.By
		if by.Type == v1alpha1.ByHeader {
			by.Name = strings.ToLower(by.Name)
		}
	}
	text := fmt.Appendf(nil, "%s/%s %d %s %s %s %s", policy.Namespace, policy.Name, in.Requests, in.Per,
		cmp.Or(in.Scope, v1alpha1.ScopeProxy), by.Type, by.Name)
	if in.Match != nil {
		match, _ := json.Marshal(in.Match) // Marshal cannot fail, because a match has only strings.
		text = append(append(text, ' '), match...)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}

// countPerClient makes a limit count each client separately.
func (l *rateLimit) countPerClient(g *AccessPolicyCompiler, by v1alpha1.LimitKey) (err error) {
	login := g.Spec.Authentication
	switch {
	case by.Type == v1alpha1.ByAddress && by.Name == "":
		// A prefix length of 64 shortens IPv6 addresses, and leaves IPv4 addresses unchanged.
		l.clientFormat, l.keyIsHashed = "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT(64)%", l.global
	case by.Type == v1alpha1.ByHeader && safeHeaderNamePattern.MatchString(by.Name):
		by.Name = strings.ToLower(by.Name)
		l.clientFormat, l.keyIsHashed = fmt.Sprintf("%%REQ(%s):%d%%", by.Name, maxClientKeyLength), true
		l.needsAuth = authSetsHeader(login, by.Name)
	case by.Type == v1alpha1.ByClaim && (login == nil || login.JWT == nil && login.OIDC == nil):
		return errors.New("by: a Claim needs authentication.jwt or authentication.oidc: add one")
	case by.Type == v1alpha1.ByClaim && safeClaimNamePattern.MatchString(by.Name):
		l.clientFormat, err = claimFormat(g, by.Name)
		l.keyIsHashed, l.needsAuth = true, true
	default:
		return fmt.Errorf("by: type %q with name %q is not valid: give Address without a name, or Header or Claim with "+
			"one", by.Type, by.Name)
	}
	l.description += strings.TrimRight(frozen.LimitBy+strings.ToLower(string(by.Type))+" "+by.Name, " ")
	return err
}

// authSetsHeader reports whether authentication sets a header. Such a header identifies the user only after
// authentication has run.
func authSetsHeader(login *v1alpha1.Authentication, header string) bool {
	same := func(name string) bool { return strings.EqualFold(name, header) }
	fromClaim := func(h v1alpha1.ClaimHeader) bool { return same(h.Header) }
	a := valueOrZero(login)
	return slices.ContainsFunc(slices.Concat(valueOrZero(a.JWT).ClaimHeaders, valueOrZero(a.OIDC).ClaimHeaders),
		fromClaim) ||
		same(string(valueOrZero(a.Basic).UserHeader)) || same(string(valueOrZero(a.APIKey).ClientHeader)) ||
		slices.ContainsFunc(valueOrZero(a.Forward).ResponseHeaders, same)
}

// claimFormat returns the Envoy format string that expands to a claim of the token that the policy has validated.
func claimFormat(g *AccessPolicyCompiler, name string) (string, error) {
	path, err := parseClaimPath(name)
	if err != nil || slices.ContainsFunc(path, func(key string) bool { return strings.Contains(key, `\`) }) {
		return "", fmt.Errorf("by: %q is no name of a claim: write it like sub or org.id", name)
	}
	path = append([]string{claimsMetadataNamespace, g.namespacedPolicyName()}, path...)
	// Use CEL only for claim names with a colon, which DYNAMIC_METADATA would split into two keys. Envoy is slower to
	// load CEL.
	if strings.Contains(name, ":") {
		return fmt.Sprintf("%%CEL(metadata.filter_metadata['%s']):%d%%", strings.Join(path, "']['"), maxClientKeyLength),
			nil
	}
	return fmt.Sprintf("%%DYNAMIC_METADATA(%s):%d%%", strings.Join(path, ":"), maxClientKeyLength), nil
}

// limiterFilter returns the ext_authz filter that calls the proxy's limiter listener for the given rate limits. The
// filter forwards no client headers, so a client cannot choose its own buckets or costs. If the proxy's bootstrap has
// no limiter listener, requests get 503. For waitByMatch, see waitFormat.
func limiterFilter(limits []rateLimit, waitByMatch bool) *authzv3.ExtAuthz {
	response := &authzv3.AuthorizationResponse{AllowedClientHeaders: headerNameMatcher("retry-after")}
	var forQuota []string
	for _, l := range limits {
		if l.global && l.keyIsHashed {
			forQuota = append(forQuota, l.id)
		}
	}
	if len(forQuota) > 0 {
		response.DynamicMetadataFromHeaders = headerNameMatcher(forQuota...)
	}
	return &authzv3.ExtAuthz{
		TransportApiVersion: corev3.ApiVersion_V3, StatPrefix: "limits",
		StatusOnError:     &typev3.HttpStatus{Code: typev3.StatusCode_ServiceUnavailable},
		DisallowedHeaders: headerNameMatcher("authorization"),
		// Do not count a denied request in the backend cluster's response statistics.
		ChargeClusterResponseStats: wrapperspb.Bool(false),
		Services: &authzv3.ExtAuthz_HttpService{HttpService: &authzv3.HttpService{
			ServerUri: &corev3.HttpUri{Uri: "http://limiter", Timeout: durationpb.New(limiterTimeout),
				HttpUpstreamType: &corev3.HttpUri_Cluster{Cluster: resource.Limiter}},
			PathOverride:          "/",
			AuthorizationRequest:  &authzv3.AuthorizationRequest{HeadersToAdd: limiterHeaders(limits, waitByMatch)},
			AuthorizationResponse: response,
		}},
	}
}

// limiterHeaders returns the request headers that tell the limiter which buckets to charge, and how much.
func limiterHeaders(limits []rateLimit, waitByMatch bool) (out []*corev3.HeaderValue) {
	add := func(name, value string) { out = append(out, &corev3.HeaderValue{Key: name, Value: value}) }
	var hashed []string
	used := map[resource.BucketClass]int{}
	for _, l := range limits {
		i := used[l.class]
		used[l.class]++
		add(l.class.KeyHeader(i), l.bucketKeyFormat())
		add(l.class.CostHeader(i), l.costFormat())
		if i == 0 {
			add(l.class.WaitHeader(), waitFormat(limits, l.class, waitByMatch))
		}
		if l.keyIsHashed {
			hashed = append(hashed, l.class.KeyHeader(i))
		}
	}
	if len(hashed) > 0 {
		add(resource.LimiterHashed, strings.Join(hashed, " "))
	}
	return out
}

func headerNameMatcher(names ...string) *matcherv3.ListStringMatcher {
	out := &matcherv3.ListStringMatcher{}
	for _, name := range names {
		out.Patterns = append(out.Patterns,
			&matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: name}})
	}
	return out
}
