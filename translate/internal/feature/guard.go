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

// accessPolicySteps lists the steps that compile an AccessPolicy, in the order in which a request passes through their
// filters. Each step does nothing unless the policy sets the step's field. If a step returns an error, all targets of
// the policy deny every request.
var accessPolicySteps = []struct {
	field string
	add   func(*AccessPolicyCompiler) error
}{
	{"spec", checkFormatLevel},
	{"mode", applyMode},
	{"authentication", hideQueryFromLogs},
	{"addresses", addAddressRules},
	{"rateLimits", addPreAuthLimits},
	{"authentication", chooseAuthMethod},
	{"authentication.basic", forAuthMethod(authBasic, addBasicAuth)},
	{"authentication.apiKey", forAuthMethod(authAPIKey, addAPIKeyAuth)},
	{"authentication.forward", forAuthMethod(authForward, addForwardAuth)},
	{"authentication.oidc", forAuthMethod(authOIDC, addOIDCAuth)},
	{"authentication.jwt", forAuthMethod(authJWT, addJWTAuth)},
	{"authentication", endAuthStage},
	{"authentication", reportAuthFailures},
	{"authentication.oidc", addRefusedPage},
	{"authentication.oidc", addSessionClaims},
	{"authentication.jwt", addJWTCorrections},
	{"claims", addClaimChecks},
	{"absentClaims", checkAbsentClaims},
	{"rules", addAccessRules},
	{"rateLimits", addPostAuthLimits},
	{record.FieldFirewall, addFirewall},
	{"rateLimits", addGlobalLimits},
	{"mode", addReportFilters},
}

// AccessPolicyCompiler compiles one AccessPolicy. It holds the inputs of Compile, its results and its working state.
type AccessPolicyCompiler struct {
	Cluster string // the member cluster
	Policy  record.Object
	Spec    *v1alpha1.AccessPolicySpec
	Objects ObjectResolver
	// MAC returns a keyed hash of its input. Only the control plane's replicas have the key.
	MAC func([]byte) string
	// AllowLoopback allows identity providers on loopback addresses, as when everything runs on one machine.
	AllowLoopback bool
	// HidesSecrets means that no two Secrets are compared: see translate.Config.
	HidesSecrets bool
	// Allows reports whether the Raft group has reached the given format level, so that records may use the features of
	// that level.
	Allows func(level int) bool
	// ReportOnly means that the policy is in Report mode and denies nothing: see report.go.
	ReportOnly bool

	// Stages holds the policy's compiled checks. Each stage is a chain of HTTP filters that fills one filter slot of a
	// route, and the slots are consecutive. There are at most envoy.RouteSlots stages.
	Stages []*anypb.Any
	// Filters lists the HTTP filters in Stages and GlobalLimits as one flat list. If the policy has authentication,
	// some filters may be missing from the list.
	Filters []proto.Message
	// GlobalLimits is a final stage that calls the rate limit service and fails open. Nil means there is none.
	GlobalLimits *anypb.Any
	Addresses    *record.Addresses
	Rules        []record.AccessRule
	Anonymous    []byte // See record.Guard for Anonymous, Exceptions, Limits and Trial.
	Exceptions   []record.AccessRule
	Limits       []record.AccessRule
	Trial        *record.Trial
	Headers      *record.GuardHeaders
	// Expressions are the regular expressions that proxies compile for the policy's matches.
	Expressions []string
	// Paths lists the exact paths to which the policy's filters respond themselves, such as the OIDC callback. A route
	// with this policy gets an additional match for each path.
	Paths    []string
	Refs     []record.Key
	Secrets  map[record.Key][]byte // plaintext of the encrypted records in Refs
	Settings []record.Setting
	Trust    []record.Trust // the CAs of identity providers
	Problems []record.Problem
	Warnings []record.Problem // Unlike Problems, warnings do not make the targets fail closed.

	pendingFilters     []proto.Message // filters of the next stage
	globalLimitFilters []proto.Message // filters of GlobalLimits
	auth               authSelector
	err                error

	// In Report mode, the condition under which each check fails: see reportUnless.
	failureConditions  map[string]condition
	hasOverLimitReport bool     // reportOverLimit has already added its check for denied requests
	wouldSetHeaders    []string // see record.GuardHeaders
}

// Compile compiles the policy. It reads the fields from Cluster to ReportOnly, and fills in the other fields.
func (g *AccessPolicyCompiler) Compile() {
	if g.Spec.Public {
		g.describeSetting("public", "all requests are allowed")
	}
	for _, c := range accessPolicySteps {
		if err := cmp.Or(c.add(g), g.err); err != nil {
			if p := problemFromFieldError(c.field, err); !slices.Contains(g.Problems, p) {
				g.Problems = append(g.Problems, p)
			}
		}
		g.err = nil
	}
	if g.Objects.Allows(format.HeadersOfPolicies) {
		g.Headers = HeadersOf(g.Spec)
	}
	if g.Headers != nil && g.Objects.Allows(format.TenantServers) {
		noteValues(g.Headers, g.Spec)
	}
	if g.Headers != nil && !g.ReportOnly && g.Objects.Allows(format.HiddenCredentials) {
		hidden := hiddenCredentialHeaders(new(valueOrZero(g.Spec.Authentication)))
		g.Headers.Hides = slices.DeleteFunc(hidden, func(name string) bool { return name == "" })
	}
	if len(g.wouldSetHeaders) > 0 && g.Objects.Allows(format.ReportedHeaders) {
		g.Headers = new(valueOrZero(g.Headers))
		g.Headers.WouldSet = g.wouldSetHeaders
	}
	if len(g.pendingFilters) > 0 {
		g.addPausingFilters()
	}
	g.Filters = append(g.Filters, g.globalLimitFilters...)
	if g.err != nil {
		g.Problems = append(g.Problems, problemFromFieldError("spec", g.err))
	}
}

// addFilters appends HTTP filters to the stage that is being built. The filters must never pause a request: see
// addPausingFilters.
func (g *AccessPolicyCompiler) addFilters(filters ...proto.Message) {
	g.pendingFilters = append(g.pendingFilters, filters...)
}

// addPausingFilters appends HTTP filters to the stage that is being built, and ends that stage. The last filter may
// pause a request to wait for another service. The stage must end there, because Envoy skips the rest of a filter slot
// after a filter that pauses.
//
// As an exception, the stage stays open if the filters belong to an authentication method that the policy selects per
// request. Only one method runs for a request, so all methods share one stage, which endAuthStage ends.
func (g *AccessPolicyCompiler) addPausingFilters(filters ...proto.Message) {
	if g.ReportOnly {
		setShadowMode(filters)
	}
	if g.auth.choices != nil && g.auth.currentMethod != "" {
		g.auth.restrictToCurrentMethod(filters)
		g.addFilters(filters...)
		return
	}
	inSlot := envoy.InSlot
	if g.ReportOnly {
		inSlot = envoy.ReportInSlot
	}
	g.Filters = slices.Concat(g.Filters, g.pendingFilters, filters)
	g.endStage(inSlot(append(g.pendingFilters, filters...)...))
}

// endStage appends a stage that was built from the pending filters, and clears the pending filters.
func (g *AccessPolicyCompiler) endStage(stage *anypb.Any, err error) {
	g.Stages, g.pendingFilters, g.err = append(g.Stages, stage), nil, cmp.Or(g.err, err)
}

// marshalCondition marshals a condition for storage in the record.
func (g *AccessPolicyCompiler) marshalCondition(c condition) []byte {
	b, err := envoy.Marshal(c)
	g.err = cmp.Or(g.err, err)
	return b
}

// describeSetting adds a field's human-readable value to g.Settings.
func (g *AccessPolicyCompiler) describeSetting(field, value string) {
	g.Settings = append(g.Settings, record.Setting{Field: field, Value: value})
}

// AddSealedSecret adds one of the policy's secrets to g.Secrets, to be stored in an encrypted record. It returns the
// name under which proxies receive the secret over SDS. nameSuffix distinguishes the secret from the policy's other
// secrets.
func (g *AccessPolicyCompiler) AddSealedSecret(nameSuffix string, plain []byte) string {
	k := record.Key{Cluster: g.Cluster, Namespace: g.Policy.Namespace, Kind: record.KindSecret,
		Name: g.Policy.Kind + ":" + g.Policy.Name + ":" + nameSuffix}
	if g.Secrets == nil {
		g.Secrets = map[record.Key][]byte{}
	}
	g.Secrets[k], g.Refs = plain, append(g.Refs, k)
	return record.Join(k.Cluster, k.Namespace, k.Name)
}

// Digest returns a hash of the compiled stages.
func (g *AccessPolicyCompiler) Digest() string {
	var all []byte
	for _, s := range append(slices.Clip(g.Stages), g.GlobalLimits) {
		all = append(all, s.GetValue()...)
	}
	return record.Hash(all)
}
