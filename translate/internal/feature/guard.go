package feature

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// checks are the features of an AccessPolicy, in the order in which a request passes them. Each does nothing unless
// its field is set. An error closes all targets of the policy.
var checks = []struct {
	field string
	add   func(*Guard) error
}{
	{"spec", checkLevel},
	{"mode", checkMode},
	{"authentication", hideQuery},
	{"addresses", addAddresses},
	{"rateLimits", addLimitsOfStrangers},
	{"authentication", chooseWay},
	{"authentication.basic", asWay(byBasic, addBasic)},
	{"authentication.apiKey", asWay(byAPIKey, addAPIKey)},
	{"authentication.forward", asWay(byForward, addForward)},
	{"authentication.oidc", asWay(byOIDC, addOIDC)},
	{"authentication.jwt", asWay(byJWT, addJWT)},
	{"authentication", endLogins},
	{"authentication", expectLogin},
	{"authentication.oidc", addSessionClaims},
	{"authentication.jwt", correctJWT},
	{"claims", addClaims},
	{"absentClaims", checkAbsentClaims},
	{"rules", addRules},
	{"rateLimits", addLimitsOfUsers},
	{"rateLimits", addGlobalLimits},
	{"mode", addReport},
}

// Guard is a compiled AccessPolicy.
type Guard struct {
	Cluster string // the member cluster
	Policy  record.Object
	Spec    *v1alpha1.AccessPolicySpec
	Objects Objects
	// MAC returns a digest that only the replicas can compute.
	MAC func([]byte) string
	// Loopback says whether servers may have loopback addresses, as on a single machine.
	Loopback bool
	// Allows reports whether the group has reached a format level.
	Allows func(level int) bool
	// Reports means that the policy refuses nothing: see report.go.
	Reports bool

	// Stages configure consecutive slots. There are at most envoy.RouteSlots.
	Stages []*anypb.Any
	// Filters are those of Stages and Quota in one list. It is complete only for a policy without a login.
	Filters []proto.Message
	// Quota is a last stage, which lets requests pass if it fails; nil = none.
	Quota      *anypb.Any
	Addresses  *record.Addresses
	Rules      []record.AccessRule
	Anonymous  []byte // as in record.Guard, like the next three
	Exceptions []record.AccessRule
	Limits     []record.AccessRule
	Trial      *record.Trial
	Headers    *record.GuardHeaders
	// Expressions are the regular expressions that proxies compile for the policy's matches.
	Expressions []string
	// Paths are exact paths that the filters answer themselves. A route with the policy gets a match for each.
	Paths    []string
	Refs     []record.Key
	Secrets  map[record.Key][]byte // the plain text of the sealed records among Refs
	Settings []record.Setting
	Problems []record.Problem
	Skipped  []record.Problem // Unlike Problems, these close nothing.

	pending []proto.Message // filters of the next stage
	quota   []proto.Message // filters of Quota
	ways    ways
	failed  error

	failures map[string]condition // of a reporting policy: see expect
	limited  bool                 // it has asked the limiter
	wouldSet []string             // see record.GuardHeaders
}

// Compile fills a Guard from its first fields.
func (g *Guard) Compile() {
	if g.Spec.Public {
		g.describe("public", "all requests are allowed")
	}
	for _, c := range checks {
		if err := cmp.Or(c.add(g), g.failed); err != nil {
			if p := problemOf(c.field, err); !slices.Contains(g.Problems, p) {
				g.Problems = append(g.Problems, p)
			}
		}
		g.failed = nil
	}
	if g.Objects.Allows(format.HeadersOfPolicies) {
		g.Headers = HeadersOf(g.Spec)
	}
	if len(g.wouldSet) > 0 && g.Objects.Allows(format.ReportedHeaders) {
		g.Headers = new(valueOf(g.Headers))
		g.Headers.WouldSet = g.wouldSet
	}
	if len(g.pending) > 0 {
		g.await()
	}
	g.Filters = append(g.Filters, g.quota...)
	if g.failed != nil {
		g.Problems = append(g.Problems, problemOf("spec", g.failed))
	}
}

// run adds filters that never pause a request.
func (g *Guard) run(filters ...proto.Message) { g.pending = append(g.pending, filters...) }

// await adds filters of which the last may pause a request. It ends the stage, because a slot skips whatever follows
// such a filter. Ways that exclude each other share a stage, which endLogins ends.
func (g *Guard) await(filters ...proto.Message) {
	if g.Reports {
		shadow(filters)
	}
	if g.ways.choices != nil && g.ways.adding != "" {
		g.ways.gate(filters)
		g.run(filters...)
		return
	}
	inSlot := envoy.InSlot
	if g.Reports {
		inSlot = envoy.ReportInSlot
	}
	g.Filters = slices.Concat(g.Filters, g.pending, filters)
	g.endStage(inSlot(append(g.pending, filters...)...))
}

// endStage adds a stage that has the pending filters.
func (g *Guard) endStage(stage *anypb.Any, err error) {
	g.Stages, g.pending, g.failed = append(g.Stages, stage), nil, cmp.Or(g.failed, err)
}

// encode marshals a condition for the record.
func (g *Guard) encode(c condition) []byte {
	b, err := envoy.Marshal(c)
	g.failed = cmp.Or(g.failed, err)
	return b
}

// describe records the value of a field for people.
func (g *Guard) describe(field, value string) {
	g.Settings = append(g.Settings, record.Setting{Field: field, Value: value})
}

// Seal makes a part of the policy's credentials a sealed record, which proxies get as a generic secret over SDS. It
// returns the name in SDS.
func (g *Guard) Seal(part string, plain []byte) string {
	k := record.Key{Cluster: g.Cluster, Namespace: g.Policy.Namespace, Kind: record.KindSecret,
		Name: g.Policy.Kind + ":" + g.Policy.Name + ":" + part}
	if g.Secrets == nil {
		g.Secrets = map[record.Key][]byte{}
	}
	g.Secrets[k], g.Refs = plain, append(g.Refs, k)
	return record.Join(k.Cluster, k.Namespace, k.Name)
}

// Digest returns a hash of the checks.
func (g *Guard) Digest() string {
	var all []byte
	for _, s := range append(slices.Clip(g.Stages), g.Quota) {
		all = append(all, s.GetValue()...)
	}
	return record.Hash(all)
}
