// SPDX-License-Identifier: Apache-2.0

// Package compiled reads the Envoy routes and filters that records hold as bytes, and returns typed facts about them.
//
// Most routes need no decoding: Read finds their properties from the boundaries of their fields. Use these facts, and
// never search the bytes, which also hold user-supplied text.
package compiled

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/maphash"
	"iter"
	"maps"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/internal/httpfilter"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// These are field numbers of Envoy's messages. TestRead checks them against the protos.
const (
	routeMatch, routeAction, routeRedirect, routeResponse   = 1, 2, 3, 7
	routeAddsHeaders, routeRemovesHeaders, routeFilters     = 9, 12, 13
	routeName, matchFraction, actionWeighted, actionRewrite = 14, 9, 3, 32
	weightedClusters, clusterFilters, entryKey              = 1, 10, 1
)

// Match holds the facts about one marshalled Envoy route. It is not safe for concurrent use.
type Match struct {
	Bytes          []byte
	Err            error // why the bytes are not a route; Read finds only some errors, and Route finds all
	ResponseSize   int   // of a marshalled direct response
	Redirects      bool
	Rewrites       bool // it changes the path of a forwarded request
	Weighted       bool // it chooses among backends, which may have filters and header changes of their own
	ChangesHeaders bool // the route itself sets or removes request headers
	HasChecks      bool // the route or one of its backends runs access checks, even if these only report
	Processors     int  // the number of processors and pickers that the route and its backends configure

	filters          uint64 // a bit for each row of httpfilter.Table that the route or a backend configures
	conditions, name []byte // whole fields
	route            *routev3.Route
}

var errMalformed = errors.New("compiled: the bytes of a route are no message")

// Read returns the facts about a marshalled Envoy route. It neither decodes nor allocates.
func Read(b []byte) Match {
	m, size := Match{Bytes: b}, 0
	for number, f := range fields(b) {
		size += len(f)
		switch number {
		case routeMatch:
			m.conditions = f
		case routeName:
			m.name = f
		case routeAction:
			m.readAction(f)
		case routeRedirect:
			m.Redirects = true
		case routeResponse:
			m.ResponseSize = len(f)
		case routeAddsHeaders, routeRemovesHeaders:
			m.ChangesHeaders = true
		case routeFilters:
			m.readFilter(f)
		}
	}
	if size < len(b) {
		m.Err = errMalformed
	}
	return m
}

func (m *Match) readAction(action []byte) {
	for number, f := range fields(content(action)) {
		switch number {
		case actionRewrite: // Every rewrite of a path is compiled to regex_rewrite.
			m.Rewrites = true
		case actionWeighted:
			m.Weighted = true
			within(f, weightedClusters, func(cluster []byte) { within(cluster, clusterFilters, m.readFilter) })
		}
	}
}

func (m *Match) readFilter(entry []byte) {
	within(entry, entryKey, func(name []byte) {
		at, f := httpfilter.Find(string(content(name)))
		m.filters, m.HasChecks = m.filters|1<<at, m.HasChecks || f.Has(httpfilter.Checks)
		if f.Name == httpfilter.Processor || f.Name == httpfilter.Picker {
			m.Processors++
		}
	})
}

// fields iterates over the fields of a marshalled message, tags included, up to the first malformed one.
func fields(message []byte) iter.Seq2[protowire.Number, []byte] {
	return func(yield func(protowire.Number, []byte) bool) {
		for rest := message; len(rest) > 0; {
			number, _, n := protowire.ConsumeField(rest)
			if n < 0 || !yield(number, rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// content returns a field without its tag and its length, or nil if it has no length.
func content(field []byte) (out []byte) {
	if tag, n := binary.Uvarint(field); protowire.Type(tag&7) == protowire.BytesType {
		out, _ = protowire.ConsumeBytes(field[n:])
	}
	return out
}

// within calls visit for each field with the given number in the message that field holds.
func within(field []byte, number protowire.Number, visit func([]byte)) {
	for n, f := range fields(content(field)) {
		if n == number {
			visit(f)
		}
	}
}

// Decode returns the Envoy route in some bytes, or an empty route if they hold none.
func Decode(b []byte) *routev3.Route { return (&Match{Bytes: b}).Route() }

// Route decodes the route, the first time that it is called. If that fails, it sets Err and returns an empty route.
func (m *Match) Route() *routev3.Route {
	if m.route == nil {
		m.route = new(routev3.Route)
		if err := proto.Unmarshal(m.Bytes, m.route); err != nil {
			m.route, m.Err = new(routev3.Route), cmp.Or(m.Err, err)
		}
	}
	return m.route
}

// Conditions decodes only the conditions of the route. The caller may change the result.
func (m *Match) Conditions() *routev3.RouteMatch {
	return cmp.Or(Decode(m.conditions).Match, new(routev3.RouteMatch))
}

// Configures reports whether the route or one of its backends configures a filter of httpfilter.Table.
func (m *Match) Configures(filter string) bool {
	at, _ := httpfilter.Find(filter)
	return m.filters&(1<<at) != 0
}

// Configs returns the configurations of the filters with some traits, first of the route and then of each backend.
func (m *Match) Configs(t httpfilter.Traits) (out []*anypb.Any) {
	add := func(byName map[string]*anypb.Any) {
		for _, name := range slices.Sorted(maps.Keys(byName)) {
			if _, f := httpfilter.Find(name); f.Has(t) {
				out = append(out, byName[name])
			}
		}
	}
	if m.filters != 0 {
		add(m.Route().TypedPerFilterConfig)
		for _, c := range m.Route().GetRoute().GetWeightedClusters().GetClusters() {
			add(c.TypedPerFilterConfig)
		}
	}
	return out
}

// RedirectsToHTTPS reports whether the route redirects to the same path over HTTPS.
func (m *Match) RedirectsToHTTPS() bool {
	return m.Redirects && m.Route().GetRedirect().GetSchemeRedirect() == "https" &&
		m.Route().GetRedirect().GetPathRewriteSpecifier() == nil
}

// ForwardsBody reports whether the route has an ExternalAuth filter that waits for the body.
func (m *Match) ForwardsBody() bool {
	return slices.ContainsFunc(m.Configs(httpfilter.Checks|httpfilter.WaitsForBody),
		func(config *anypb.Any) bool { return ReadSlot(config).ForwardsBody() })
}

// Asks reports whether a check of the route calls the authorization server of an Envoy cluster.
func (m *Match) Asks(cluster string) bool {
	relays := func(h *corev3.HeaderValue) bool {
		return h.Key == resource.AskerServer && h.Value == strings.ReplaceAll(cluster, "%", "%%")
	}
	return slices.ContainsFunc(m.Configs(httpfilter.Checks), func(config *anypb.Any) bool {
		ask := First[authzv3.ExtAuthz](ReadSlot(config))
		grpc, http := ask.GetGrpcService(), ask.GetHttpService()
		return grpc.GetEnvoyGrpc().GetClusterName() == cluster || http.GetServerUri().GetCluster() == cluster ||
			slices.ContainsFunc(grpc.GetInitialMetadata(), relays) ||
			slices.ContainsFunc(http.GetAuthorizationRequest().GetHeadersToAdd(), relays)
	})
}

// OfPolicy is the prefix of the last name segment of a route for an AccessPolicy's own path, such as an OIDC callback.
const OfPolicy = "policy-"

// IsOfPolicy reports whether the Envoy route with a name is for a path that an AccessPolicy handles without a backend.
func IsOfPolicy(name string) bool {
	return strings.HasPrefix(name[strings.LastIndex(name, "/")+1:], OfPolicy)
}

var claimSeed = maphash.MakeSeed()

// Claim identifies the requests that a match takes: matches with equal sums take the same ones.
type Claim struct {
	Sum  uint64
	Part bool // the match takes only a random share of them
}

// Claim returns the claim of the route. The order of headers and query parameters makes no difference.
func (m *Match) Claim() (c Claim) {
	for number, f := range fields(content(m.conditions)) {
		if number == matchFraction {
			c.Part = true
		} else {
			c.Sum += maphash.Bytes(claimSeed, f)
		}
	}
	return c
}

// Answer500 returns a route with the same conditions and name that answers 500, or nil if the bytes are malformed.
func (m *Match) Answer500() []byte {
	if errors.Is(m.Err, errMalformed) {
		return nil
	}
	return slices.Concat(m.conditions, m.name, answer500)
}

var answer500, _ = proto.Marshal(&routev3.Route{ // This cannot fail for a constant.
	Action: &routev3.Route_DirectResponse{DirectResponse: &routev3.DirectResponseAction{Status: 500}}})
