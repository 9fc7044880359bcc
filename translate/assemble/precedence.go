package assemble

import (
	"cmp"
	"strings"

	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/record"
)

// item is one match of one route in one virtual host.
type item struct {
	route       *served
	original    string // the route's own hostname, before intersection
	rule        int
	match       int
	sort        *record.SortKey
	key         string // common prefix of the paths that it matches
	bytes       []byte
	claim       compiled.Claim
	winner      *item              // the match that takes all of its requests, perhaps of the same route; nil = none
	overruledBy *served            // the route that takes all of its requests, nil = none; as of the host's last flush
	costly      bool               // its route exceeds the host's budget for expressions
	over        bool               // its route exceeds some budget that applies
	left        bool               // and it is left out of the host, because it restricts nothing
	methods     compiled.MethodSet // empty unless it matches on a method
	mayRestrict bool               // it has checks or a direct response
	forwards    bool               // it sends requests to a backend
}

// compare defines the precedence within a virtual host. It is a total order, and the lowest item is tried first. The
// criteria are the route's own hostname (GatewayRouteHostnameIntersectionPrecedence), gRPC before HTTP, the match as in
// the HTTPRoute docs and GEP-1364, age, "{namespace}/{name}", and the position in the route. The Gateway API leaves the
// precedence of regexes to implementations: like in Envoy Gateway and Contour, they come after exact paths and before
// prefixes, since "/" would hide them otherwise.
func compare(a, b *item) int {
	if c := compareSpecificity(a.original, b.original); c != 0 {
		return c
	}
	if c := compareMatch(a.sort, b.sort); c != 0 {
		return c
	}
	if c := compareRoute(a.route, b.route); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(a.rule, b.rule), cmp.Compare(a.match, b.match))
}

func compareMatch(a, b *record.SortKey) int {
	return cmp.Or(
		trueFirst(a.GRPC, b.GRPC),
		cmp.Compare(pathRank(a), pathRank(b)),
		cmp.Compare(b.PathLength, a.PathLength),
		trueFirst(a.Method, b.Method),
		cmp.Compare(b.Headers, a.Headers),
		cmp.Compare(b.Queries, a.Queries),
	)
}

func compareRoute(a, b *served) int {
	if a == b {
		return 0
	}
	return cmp.Or(
		a.route.Created.Compare(b.route.Created),
		compareNames(a, b),
		strings.Compare(a.key.Name, b.key.Name),
		strings.Compare(a.key.Cluster, b.key.Cluster),
	)
}

// compareNames compares "{namespace}/{name}".
func compareNames(a, b *served) int {
	if a.key.Namespace != b.key.Namespace {
		return strings.Compare(a.key.Namespace+"/", b.key.Namespace+"/")
	}
	return strings.Compare(a.route.Object.Name, b.route.Object.Name)
}

// Path kinds of record.SortKey.
const (
	pathExact  = 0
	pathPrefix = 1
	pathRegex  = 2
)

// pathRank orders the kinds of paths. For gRPC, the service takes precedence over the method: a prefix for one service
// comes before a method of any service (a regex), which comes before the match of everything ("/").
func pathRank(k *record.SortKey) int {
	switch {
	case k.PathKind == pathExact:
		return 0
	case k.GRPC && k.PathKind == pathPrefix && k.PathLength > 1:
		return 1
	case k.PathKind == pathRegex:
		return 2
	}
	return 3
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
