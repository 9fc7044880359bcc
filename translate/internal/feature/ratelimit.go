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
	"strconv"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/internal/frozen"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

const (
	// maxRequests keeps the rounding of a request's cost below 1 %.
	maxRequests = resource.LimiterTokens / 100
	// maxKey is the number of bytes of a header or claim that tell clients apart. It keeps a request to the limiter
	// within the limits of HTTP/2, whose violation would end the connection that all clients share.
	maxKey = 8192
	// limiterTimeout only ends a request if the worker itself stands still.
	limiterTimeout = 10 * time.Second
)

// The names that cannot break out of Envoy's format strings.
var (
	limitedHeader = regexp.MustCompile(`^[A-Za-z0-9_.-]+$`)
	limitedClaim  = regexp.MustCompile(`^[A-Za-z0-9_.:/@#~+\\-]+$`)
)

// limit is a valid rate limit.
type limit struct {
	// id is the same for the same settings in policies of the same namespace and name, wherever they stand in the list.
	id       string
	text     string // describes and orders the limit, so it has only the words of package frozen
	requests int
	class    resource.BucketClass
	client   string // the format that yields what tells clients apart
	hashed   bool   // the key is replaced with its hash, because it may be long or confidential
	ofUsers  bool   // the client is known only after the login
	global   bool
	match    *v1alpha1.RequestMatch
	when     condition // the requests that count, nil = all
}

// cost returns the tokens that a request takes.
func (l limit) cost() int { return resource.LimiterTokens / l.requests }

// keyFormat returns the format that yields the name of a request's bucket. A header cannot end with a space, but a
// claim can.
func (l limit) keyFormat() string { return l.id + ":" + l.client + ";" }

// wait returns the seconds in which an empty bucket gains the tokens for a request.
func (l limit) wait() int { return (int(l.class.Length.Seconds()) + l.requests - 1) / l.requests }

// addLimitsOfStrangers adds the limits that need no login, so that they also protect the login.
func addLimitsOfStrangers(g *Guard) error {
	all, err := limitsOf(g)
	var texts []string
	for _, l := range all {
		texts = append(texts, l.text)
	}
	if slices.ContainsFunc(all, func(l limit) bool { return l.when != nil }) {
		for _, l := range all {
			g.Limits = append(g.Limits, g.selector(false, l.when, l.match, l.text))
		}
	}
	if len(all) > 0 {
		g.describe("rateLimits", strings.Join(texts, "; "))
	}
	all = slices.DeleteFunc(all, func(l limit) bool { return l.ofUsers })
	if len(all) > 0 {
		charge(g, all)
	}
	return err
}

// addLimitsOfUsers adds the limits by what the login has established.
func addLimitsOfUsers(g *Guard) error {
	all, err := limitsOf(g)
	all = slices.DeleteFunc(all, func(l limit) bool { return !l.ofUsers })
	if len(all) > 0 {
		charge(g, all)
	}
	return err
}

// charge adds the stage that counts a request for some limits.
func charge(g *Guard, limits []limit) {
	ask := askLimiter(limits)
	if g.Reports {
		expectRoom(g, ask)
	}
	if counted := selectRequests(g, limits); g.takesShortcuts() {
		countInWorker(g, limits, ask, counted)
	} else {
		g.askOnly(ask, counted)
	}
	g.await(ask)
}

// limitsOf returns the different limits of a policy, the smallest first.
func limitsOf(g *Guard) (out []limit, _ error) {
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
	slices.SortFunc(out, func(a, b limit) int { return cmp.Or(a.requests-b.requests, cmp.Compare(a.text, b.text)) })
	return slices.CompactFunc(out, func(a, b limit) bool { return a.id == b.id }), nil
}

func parseLimit(g *Guard, in v1alpha1.RateLimit) (limit, error) {
	period := slices.IndexFunc(resource.Periods[:], func(p resource.Period) bool {
		return strings.EqualFold(p.Name, string(in.Per))
	})
	l := limit{requests: int(in.Requests), global: in.Scope == v1alpha1.ScopeGlobal}
	switch {
	case in.Requests < 1 || in.Requests > maxRequests:
		return l, fmt.Errorf("requests is %d: give a number from 1 to %d", in.Requests, maxRequests)
	case period < 0:
		return l, fmt.Errorf("per is %q: write Second, Minute, Hour or Day", in.Per)
	case !l.global && in.Scope != "" && in.Scope != v1alpha1.ScopeProxy:
		return l, fmt.Errorf("scope is %q: write Proxy or Global", in.Scope)
	}
	l.class = resource.BucketClass{Period: resource.Periods[period], Shared: in.By == nil}
	l.text = fmt.Sprintf(frozen.LimitRate, l.requests, l.class.Name)
	if in.By != nil {
		if err := l.setClient(g, *in.By); err != nil {
			return l, err
		}
	}
	if in.Match != nil {
		if err := l.setMatch(g, in.Match); err != nil {
			return l, fmt.Errorf("match: %w", err)
		}
	}
	if l.global {
		l.text += frozen.LimitOfProxies
	} else {
		l.text += frozen.LimitOfProxy
	}
	l.id = "limit-" + limitID(g.Policy, in)
	return l, nil
}

// limitID has 128 bits, so that no tenant can find a name whose buckets are those of another tenant.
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
		match, _ := json.Marshal(in.Match) // it has only strings
		text = append(append(text, ' '), match...)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}

// setClient makes a limit count each client separately.
func (l *limit) setClient(g *Guard, by v1alpha1.LimitKey) (err error) {
	login := g.Spec.Authentication
	switch {
	case by.Type == v1alpha1.ByAddress && by.Name == "":
		// The length leaves an IPv4 address whole.
		l.client, l.hashed = "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT(64)%", l.global
	case by.Type == v1alpha1.ByHeader && limitedHeader.MatchString(by.Name):
		by.Name = strings.ToLower(by.Name)
		l.client, l.hashed = fmt.Sprintf("%%REQ(%s):%d%%", by.Name, maxKey), true
		l.ofUsers = setsHeader(login, by.Name)
	case by.Type == v1alpha1.ByClaim && (login == nil || login.JWT == nil && login.OIDC == nil):
		return errors.New("by: a Claim needs authentication.jwt or authentication.oidc: add one")
	case by.Type == v1alpha1.ByClaim && limitedClaim.MatchString(by.Name):
		l.client, err = claimFormat(g, by.Name)
		l.hashed, l.ofUsers = true, true
	default:
		return fmt.Errorf("by: type %q with name %q is not valid: give Address without a name, or Header or Claim with "+
			"one", by.Type, by.Name)
	}
	l.text += strings.TrimRight(frozen.LimitBy+strings.ToLower(string(by.Type))+" "+by.Name, " ")
	return err
}

// setsHeader reports whether a login sets a header, whose value only then says who the user is.
func setsHeader(login *v1alpha1.Authentication, header string) bool {
	same := func(name string) bool { return strings.EqualFold(name, header) }
	fromClaim := func(h v1alpha1.ClaimHeader) bool { return same(h.Header) }
	a := valueOf(login)
	return slices.ContainsFunc(slices.Concat(valueOf(a.JWT).ClaimHeaders, valueOf(a.OIDC).ClaimHeaders), fromClaim) ||
		same(string(valueOf(a.Basic).UserHeader)) || same(string(valueOf(a.APIKey).ClientHeader)) ||
		slices.ContainsFunc(valueOf(a.Forward).ResponseHeaders, same)
}

// claimFormat returns the format that yields a claim of the token that a policy has validated.
func claimFormat(g *Guard, name string) (string, error) {
	path, err := splitClaim(name)
	if err != nil || slices.ContainsFunc(path, func(key string) bool { return strings.Contains(key, `\`) }) {
		return "", fmt.Errorf("by: %q is no name of a claim: write it like sub or org.id", name)
	}
	path = append([]string{payloadNamespace, g.payloadKey()}, path...)
	if strings.Contains(name, ":") { // it would separate keys; CEL takes longer to load
		return fmt.Sprintf("%%CEL(metadata.filter_metadata['%s']):%d%%", strings.Join(path, "']['"), maxKey), nil
	}
	return fmt.Sprintf("%%DYNAMIC_METADATA(%s):%d%%", strings.Join(path, ":"), maxKey), nil
}

// askLimiter returns the filter that charges the buckets of some limits. No header of the client is passed on, so a
// client has no say in keys or costs. A proxy without a limiter answers 503.
func askLimiter(limits []limit) *authzv3.ExtAuthz {
	response := &authzv3.AuthorizationResponse{AllowedClientHeaders: headerList("retry-after")}
	var forQuota []string
	for _, l := range limits {
		if l.global && l.hashed {
			forQuota = append(forQuota, l.id)
		}
	}
	if len(forQuota) > 0 {
		response.DynamicMetadataFromHeaders = headerList(forQuota...)
	}
	return &authzv3.ExtAuthz{
		TransportApiVersion: corev3.ApiVersion_V3, StatPrefix: "limits",
		StatusOnError:     &typev3.HttpStatus{Code: typev3.StatusCode_ServiceUnavailable},
		DisallowedHeaders: headerList("authorization"),
		// Otherwise a refusal counts as a response of the backend.
		ChargeClusterResponseStats: wrapperspb.Bool(false),
		Services: &authzv3.ExtAuthz_HttpService{HttpService: &authzv3.HttpService{
			ServerUri: &corev3.HttpUri{Uri: "http://limiter", Timeout: durationpb.New(limiterTimeout),
				HttpUpstreamType: &corev3.HttpUri_Cluster{Cluster: resource.Limiter}},
			PathOverride:          "/",
			AuthorizationRequest:  &authzv3.AuthorizationRequest{HeadersToAdd: charges(limits)},
			AuthorizationResponse: response,
		}},
	}
}

// charges returns the headers of a request to the limiter.
func charges(limits []limit) (out []*corev3.HeaderValue) {
	add := func(name, value string) { out = append(out, &corev3.HeaderValue{Key: name, Value: value}) }
	var hashed []string
	used := map[resource.BucketClass]int{}
	for _, l := range limits {
		i := used[l.class]
		used[l.class]++
		add(l.class.KeyHeader(i), l.keyFormat())
		add(l.class.CostHeader(i), l.costFormat())
		if i == 0 { // the smallest limit of a class has the longest wait
			add(l.class.WaitHeader(), strconv.Itoa(l.wait()))
		}
		if l.hashed {
			hashed = append(hashed, l.class.KeyHeader(i))
		}
	}
	if len(hashed) > 0 {
		add(resource.LimiterHashed, strings.Join(hashed, " "))
	}
	return out
}

func headerList(names ...string) *matcherv3.ListStringMatcher {
	out := &matcherv3.ListStringMatcher{}
	for _, name := range names {
		out.Patterns = append(out.Patterns,
			&matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: name}})
	}
	return out
}
