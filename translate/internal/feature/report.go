package feature

import (
	"errors"
	"fmt"
	"slices"

	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	setmetadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/set_metadata/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// In the mode Report, each check runs in a form that neither refuses nor changes a request, and leaves its result in
// dynamic metadata. A last filter counts the requests that fail one, and the agent logs them.

const (
	askedNamespace = "envoy.filters.http.ext_authz"
	// overLimit is the header that the limiter sends only with a refusal.
	overLimit = "retry-after"
)

// checkMode also makes the logins of a reporting policy leave the headers of a request alone.
func checkMode(g *Guard) error {
	switch mode, a := g.Spec.Mode, valueOf(g.Spec.Authentication); {
	case mode != "" && mode != v1alpha1.ModeEnforce && mode != v1alpha1.ModeReport:
		return fmt.Errorf("%q is unknown: write Enforce or Report", mode)
	case !g.Reports:
		return nil
	case g.Spec.Public || a.OIDC != nil || a.Forward != nil:
		return errors.New("public, oidc and forward cannot report: remove that field, or the mode")
	}
	if readsOwnHeader(g.Spec) {
		return errors.New("in Report mode, authentication sets no headers, so no rule or limit can read them: use a " +
			"claim instead")
	}
	g.wouldSet = IdentityHeaders(&v1alpha1.AccessPolicySpec{Authentication: g.Spec.Authentication})
	g.Spec = g.Spec.DeepCopy()
	a := valueOf(g.Spec.Authentication)
	if a.JWT != nil {
		a.JWT.ForwardToken, a.JWT.ClaimHeaders = nil, nil
	}
	if a.Basic != nil {
		a.Basic.ForwardCredentials, a.Basic.UserHeader = true, ""
	}
	if a.APIKey != nil {
		a.APIKey.ForwardCredentials, a.APIKey.ClientHeader = true, ""
	}
	return nil
}

// readsOwnHeader reports whether a rule or a limit of a policy depends on a header that its login sets.
func readsOwnHeader(spec *v1alpha1.AccessPolicySpec) bool {
	var read []v1alpha1.HeaderMatch
	for _, rule := range spec.Rules {
		read = append(read, valueOf(rule.Match).Headers...)
	}
	for _, l := range spec.RateLimits {
		read = append(read, valueOf(l.Match).Headers...)
		if valueOf(l.By).Type == v1alpha1.ByHeader {
			read = append(read, v1alpha1.HeaderMatch{Name: l.By.Name})
		}
	}
	return slices.ContainsFunc(read, func(h v1alpha1.HeaderMatch) bool {
		return setsHeader(spec.Authentication, h.Name)
	})
}

// demand answers 403 unless all conditions hold. A reporting policy only notes that.
func (g *Guard) demand(check string, all ...condition) {
	if g.Reports {
		g.expect(check, allOf(all...))
	} else {
		g.run(require(check, all))
	}
}

// expect makes a reporting policy report the requests that fail a check. The first one that fails is named.
func (g *Guard) expect(check string, c condition) {
	if !g.Reports {
		return
	}
	if g.failures == nil {
		g.failures = map[string]condition{}
	}
	g.failures[fmt.Sprintf("%03d %s", len(g.failures), check)] = not(c)
}

// shadow keeps the questions among some filters from refusing a request, also if nobody answers them.
func shadow(filters []proto.Message) {
	for _, f := range filters {
		if ask, ok := f.(*authzv3.ExtAuthz); ok {
			ask.ShadowMode = true
		}
	}
}

// expectLogin expects what a login leaves in dynamic metadata if it admits a request.
func expectLogin(g *Guard) error {
	for _, w := range loginsOf(g.Spec) {
		admitted := holds(metadataAt(askedNamespace, []string{g.payloadKey()}, anything()))
		if w == byJWT {
			admitted = g.claimMatches([]string{"iss"}, anything())
		}
		g.expect("authentication."+string(w), g.ways.only(admitted, w))
	}
	return nil
}

// expectRoom makes a question to the limiter leave its refusal in dynamic metadata.
func expectRoom(g *Guard, ask *authzv3.ExtAuthz) {
	ask.GetHttpService().AuthorizationResponse.DynamicMetadataFromHeaders = headerList(overLimit)
	if g.limited {
		return
	}
	g.limited = true
	none := &structpb.Struct{Fields: map[string]*structpb.Value{overLimit: structpb.NewStringValue("")}}
	g.run(&setmetadatav3.Config{Metadata: []*setmetadatav3.Metadata{ // an earlier policy may have left its own
		{MetadataNamespace: askedNamespace, AllowOverwrite: true, Value: none}}})
	g.expect("rateLimits", holds(metadataAt(askedNamespace, []string{overLimit},
		&matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_StringMatch{StringMatch: exactly("")}})))
}

func anything() *matcherv3.ValueMatcher {
	return &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_PresentMatch{PresentMatch: true}}
}

// addReport counts and logs the requests that fail a check. It withdraws all that tells others of a restriction.
func addReport(g *Guard) error {
	if !g.Reports {
		return nil
	}
	g.Trial = &record.Trial{Addresses: g.Addresses, Rules: g.Rules, Anonymous: g.Anonymous, Limits: g.Limits}
	g.Addresses, g.Rules, g.Anonymous, g.Exceptions, g.Limits, g.Quota = nil, nil, nil, nil, nil, nil
	for i := range g.Settings {
		g.Settings[i].Field = "report." + g.Settings[i].Field
	}
	g.describe("mode", string(v1alpha1.ModeReport))
	failed := flag(resource.ReportPrefix + g.payloadKey() + ".")
	count := failed.set(g.failures)
	count.ShadowRules.Action = rbacv3.RBAC_DENY
	log, err := envoy.LogRefusal(envoy.Report{Policy: g.payloadKey(), Namespace: flagNamespace, Key: failed.key()})
	if err != nil {
		return err
	}
	log.FilterEnabledMetadata = metadataAt(flagNamespace, []string{failed.key()}, anything())
	g.await(count, log)
	return nil
}
