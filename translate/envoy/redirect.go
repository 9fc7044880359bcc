package envoy

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	corsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/cors/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/httpfilter"
)

// Redirection is the target of a redirect; zero fields keep the value of the request.
type Redirection struct {
	Scheme, Host string
	Port         uint32  // 0: Envoy keeps the port of the Host header, unless Host is set, which drops it
	HidePort     bool    // Port is the scheme's default port, and LocationFilter omits it
	Path         *string // whole path
	Prefix       *PathRewrite
	Code         int // 301, 302, 303, 307, 308; 0 = 302, as in the Gateway API
}

var redirectCodes = map[int]routev3.RedirectAction_RedirectResponseCode{
	0:   routev3.RedirectAction_FOUND,
	301: routev3.RedirectAction_MOVED_PERMANENTLY,
	302: routev3.RedirectAction_FOUND,
	303: routev3.RedirectAction_SEE_OTHER,
	307: routev3.RedirectAction_TEMPORARY_REDIRECT,
	308: routev3.RedirectAction_PERMANENT_REDIRECT,
}

// RedirectCode reports whether Envoy can redirect with a status code.
func RedirectCode(code int) bool {
	_, ok := redirectCodes[code]
	return ok
}

// Redirect returns the action that answers with a Location. The query is kept.
func Redirect(to Redirection) *routev3.Route_Redirect {
	a := &routev3.RedirectAction{
		HostRedirect: to.Host,
		PortRedirect: to.Port,
		ResponseCode: redirectCodes[to.Code],
	}
	if to.Scheme != "" {
		a.SchemeRewriteSpecifier = &routev3.RedirectAction_SchemeRedirect{SchemeRedirect: to.Scheme}
	}
	switch {
	case to.Path != nil:
		a.PathRewriteSpecifier = &routev3.RedirectAction_PathRedirect{PathRedirect: withLeadingSlash(*to.Path)}
	case to.Prefix != nil:
		a.PathRewriteSpecifier = &routev3.RedirectAction_RegexRewrite{RegexRewrite: to.Prefix}
	}
	return &routev3.Route_Redirect{Redirect: a}
}

// LocationFilter is the filter that removes the default port of the scheme from a Location, as the Gateway API asks
// (HTTPRequestRedirectFilter: "SHOULD NOT add the port number"). Redirects to such a port enable it by PlainLocation.
// Envoy itself either keeps the port of the Host header, which is wrong for the new scheme, or writes the new one.
const LocationFilter = httpfilter.Location

// PlainLocation is the route configuration that enables LocationFilter.
var PlainLocation = mustAny(&routev3.FilterConfig{Config: &anypb.Any{}})

// These are the expressions of LocationFilter. The last alternative of each regex keeps any other bytes.
const (
	// withoutDefaultPort has no test before re.extract, which would cost 8 KiB in each connection manager.
	withoutDefaultPort = `re.extract(response.headers['location'], ` +
		`'^(https://[^/]*):443(/.*)?$|^(http://[^/]*):80(/.*)?$|^(\\C*)$', '\\1\\2\\3\\4\\5')`
	// withoutListenerPort is for listeners behind a proxy, where a request may have another scheme than its listener. A
	// redirect then combines the request's scheme with the listener's port, as in https://example.com:80. Only Envoy's
	// own redirects lose such a port, because a backend may mean it.
	withoutListenerPort = `response.code_details != 'direct_response' ? response.headers['location'] : ` +
		`re.extract(response.headers['location'], '^(https?://[^/]*):(?:80|443)(/.*)?$|^(\\C*)$', '\\1\\2\\3')`
)

// locationBehindProxy is the configuration of LocationFilter for a listener behind a proxy.
var locationBehindProxy = mustAny(locationFilter(withoutListenerPort))

// locationFilter is part of the connection manager because Envoy takes 80 us to parse its expression: in each route, it
// would delay every change of a RouteConfiguration with many redirects. If a filter of the listener enables all others,
// the Location headers of backends pass it too; it must therefore never change the meaning of a Location.
func locationFilter(expression string) *headermutationv3.HeaderMutation {
	return &headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{
		ResponseMutations: []*mutationv3.HeaderMutation{{
			Action: &mutationv3.HeaderMutation_Append{Append: &corev3.HeaderValueOption{
				Header:       &corev3.HeaderValue{Key: "location", Value: `%CEL(` + expression + `)%`},
				AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS,
			}},
		}},
	}}
}

// CrossOrigin is a CORS policy. "*" in a list means all.
type CrossOrigin struct {
	Origins, Methods, Headers, Expose []string
	Credentials                       bool
	MaxAge                            int32 // seconds, 0 = none
}

// CORSFilter is the name under which a route carries its CORS policy. HeadersFilter is the name under which it changes
// response headers, including those of responses by Envoy's own filters.
const CORSFilter, HeadersFilter = httpfilter.CORS, httpfilter.Headers

// VaryByOrigin is the HeadersFilter configuration of a route with a CORS policy: the response depends on the header
// Origin, even if the policy allows nothing. Without it, a cache would give one site the permission, or the refusal,
// that was meant for another.
var VaryByOrigin = mustAny(&headermutationv3.HeaderMutationPerRoute{Mutations: &headermutationv3.Mutations{
	ResponseMutations: []HeaderChange{varyByOrigin},
}})

var varyByOrigin = appendChange(AddHeader("vary", "Origin"))

// CORS returns the CORS policy of a route. Envoy answers preflight requests of other origins itself, without headers
// that allow anything; they never reach the backend.
func CORS(c CrossOrigin) (*anypb.Any, error) {
	p := &corsv3.CorsPolicy{
		AllowMethods:                 strings.Join(c.Methods, ","),
		AllowHeaders:                 strings.Join(c.Headers, ","),
		ExposeHeaders:                strings.Join(c.exposed(), ","),
		ForwardNotMatchingPreflights: wrapperspb.Bool(false),
	}
	for _, o := range c.Origins {
		p.AllowOriginStringMatch = append(p.AllowOriginStringMatch, origin(o))
	}
	if c.Credentials {
		p.AllowCredentials = wrapperspb.Bool(true)
	}
	if c.MaxAge > 0 {
		p.MaxAge = strconv.Itoa(int(c.MaxAge))
	}
	return Any(p)
}

// exposed returns the headers that scripts may read. With credentials, "*" is omitted: browsers would take it for the
// name of a header.
func (c CrossOrigin) exposed() []string {
	if !c.Credentials {
		return c.Expose
	}
	return slices.DeleteFunc(slices.Clone(c.Expose), func(name string) bool { return name == "*" })
}

// origin returns the matcher of an allowed origin. A "*" in the host matches any number of labels, but never a port or
// a scheme. The origin is normalized as browsers send it (RFC 6454): in lower case and without the default port of its
// scheme.
func origin(o string) *matcherv3.StringMatcher {
	if o = normalOrigin(o); o == "*" {
		return regexMatch(".*")
	}
	if !strings.Contains(o, "*") {
		return exactMatch(o)
	}
	return regexMatch(strings.ReplaceAll(regexp.QuoteMeta(o), `\*`, `[^/:]+`))
}

func normalOrigin(o string) string {
	o = strings.ToLower(o)
	for scheme, port := range map[string]string{"http://": ":80", "https://": ":443"} {
		if strings.HasPrefix(o, scheme) {
			o = strings.TrimSuffix(o, port)
		}
	}
	return o
}
