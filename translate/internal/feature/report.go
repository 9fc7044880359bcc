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

// In Report mode, each check runs in a form that neither denies nor changes a request, and stores its result in dynamic
// metadata. A final filter counts the requests that fail any check, and the agent logs them.

const (
	extAuthzNamespace = "envoy.filters.http.ext_authz"
	// overLimitHeader is the header that the limiter sends only when it denies a request.
	overLimitHeader = "retry-after"
)

// applyMode validates the mode field. In Report mode, it also replaces g.Spec with a copy in which authentication
// neither sets nor removes headers.
func applyMode(g *AccessPolicyCompiler) error {
	switch mode, a := g.Spec.Mode, valueOrZero(g.Spec.Authentication); {
	case mode != "" && mode != v1alpha1.ModeEnforce && mode != v1alpha1.ModeReport:
		return fmt.Errorf("%q is unknown: write Enforce or Report", mode)
	case !g.ReportOnly:
		return nil
	case g.Spec.Public || a.OIDC != nil || a.Forward != nil:
		return errors.New("public, oidc and forward cannot report: remove that field, or the mode")
	}
	if readsIdentityHeader(g.Spec) {
		return errors.New("in Report mode, authentication sets no headers, so no rule or limit can read them: use a " +
			"claim instead")
	}
	g.wouldSetHeaders = IdentityHeaders(&v1alpha1.AccessPolicySpec{Authentication: g.Spec.Authentication})
	g.Spec = g.Spec.DeepCopy()
	a := valueOrZero(g.Spec.Authentication)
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

// readsIdentityHeader reports whether a rule or rate limit depends on a header that the policy's own authentication
// sets.
func readsIdentityHeader(spec *v1alpha1.AccessPolicySpec) bool {
	var read []v1alpha1.HeaderMatch
	for _, rule := range spec.Rules {
		read = append(read, valueOrZero(rule.Match).Headers...)
	}
	for _, l := range spec.RateLimits {
		read = append(read, valueOrZero(l.Match).Headers...)
		if valueOrZero(l.By).Type == v1alpha1.ByHeader {
			read = append(read, v1alpha1.HeaderMatch{Name: l.By.Name})
		}
	}
	return slices.ContainsFunc(read, func(h v1alpha1.HeaderMatch) bool {
		return authSetsHeader(spec.Authentication, h.Name)
	})
}

// requireAll adds a filter that answers 403 unless all conditions hold. In Report mode, failing requests are reported
// instead of denied. check is the name under which a failure appears.
func (g *AccessPolicyCompiler) requireAll(check string, all ...condition) {
	if g.ReportOnly {
		g.reportUnless(check, allOf(all...))
	} else {
		g.addFilters(g.enforcingFilter(check, all))
	}
}

// reportUnless makes a policy in Report mode report each request that does not satisfy the condition. check is the name
// that the report shows. If a request fails several checks, the report shows the one that was added first. In Enforce
// mode, reportUnless does nothing.
func (g *AccessPolicyCompiler) reportUnless(check string, c condition) {
	if !g.ReportOnly {
		return
	}
	if g.failureConditions == nil {
		g.failureConditions = map[string]condition{}
	}
	g.failureConditions[fmt.Sprintf("%03d %s", len(g.failureConditions), check)] = not(c)
}

// setShadowMode puts the ext_authz filters into shadow mode, in which they never deny a request, even if the call
// fails.
func setShadowMode(filters []proto.Message) {
	for _, f := range filters {
		if ask, ok := f.(*authzv3.ExtAuthz); ok {
			ask.ShadowMode = true
		}
	}
}

// reportAuthFailures reports the requests that fail authentication. It detects them by the absence of the dynamic
// metadata that successful authentication stores.
func reportAuthFailures(g *AccessPolicyCompiler) error {
	for _, w := range authMethodsOf(g.Spec) {
		admitted := hasMetadata(metadataMatcher(extAuthzNamespace, []string{g.namespacedPolicyName()}, presentMatcher()))
		if w == authJWT {
			admitted = g.claimMatches([]string{"iss"}, presentMatcher())
		}
		g.reportUnless("authentication."+string(w), g.auth.requireForMethods(admitted, w))
	}
	return nil
}

// reportOverLimit makes a call to the limiter store a denial in dynamic metadata, and reports the denied requests.
func reportOverLimit(g *AccessPolicyCompiler, ask *authzv3.ExtAuthz) {
	ask.GetHttpService().AuthorizationResponse.DynamicMetadataFromHeaders = headerNameMatcher(overLimitHeader)
	if g.hasOverLimitReport {
		return
	}
	g.hasOverLimitReport = true
	none := &structpb.Struct{Fields: map[string]*structpb.Value{overLimitHeader: structpb.NewStringValue("")}}
	// Clear any denial that an earlier policy has stored.
	g.addFilters(&setmetadatav3.Config{Metadata: []*setmetadatav3.Metadata{
		{MetadataNamespace: extAuthzNamespace, AllowOverwrite: true, Value: none}}})
	g.reportUnless("rateLimits", hasMetadata(metadataMatcher(extAuthzNamespace, []string{overLimitHeader},
		&matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_StringMatch{StringMatch: exactMatcher("")}})))
}

func presentMatcher() *matcherv3.ValueMatcher {
	return &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_PresentMatch{PresentMatch: true}}
}

// addReportFilters adds the filters that count and log the requests that fail a check in Report mode. Such a policy
// enforces nothing, so it also clears g.Addresses, g.Rules and the other fields that other packages treat as
// restrictions. It saves the values that package explain needs in g.Trial.
func addReportFilters(g *AccessPolicyCompiler) error {
	if !g.ReportOnly {
		return nil
	}
	g.Trial = &record.Trial{Addresses: g.Addresses, Rules: g.Rules, Anonymous: g.Anonymous, Limits: g.Limits}
	g.Addresses, g.Rules, g.Anonymous, g.Exceptions, g.Limits, g.GlobalLimits = nil, nil, nil, nil, nil, nil
	for i := range g.Settings {
		g.Settings[i].Field = "report." + g.Settings[i].Field
	}
	g.describeSetting("mode", string(v1alpha1.ModeReport))
	failed := requestFlag(resource.ReportPrefix + g.namespacedPolicyName() + ".")
	count := failed.setterFilter(g.failureConditions)
	count.ShadowRules.Action = rbacv3.RBAC_DENY
	log, err := envoy.LogRefusal(envoy.Report{Policy: g.namespacedPolicyName(), Namespace: flagMetadataNamespace,
		Key: failed.metadataKey()})
	if err != nil {
		return err
	}
	log.FilterEnabledMetadata = metadataMatcher(flagMetadataNamespace, []string{failed.metadataKey()}, presentMatcher())
	g.addPausingFilters(count, log)
	return nil
}
