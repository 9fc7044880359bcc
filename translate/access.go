package translate

import (
	"fmt"
	"slices"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/internal/frozen"
	"github.com/fleetgate/fleetgate/translate/record"
)

// kindAccess is the kind of the policy that controls who may send requests, and how often. An AccessPolicy fails
// closed: see closed.go.
const kindAccess = policyv1.KindAccess

// reasonInvalidPolicy is the condition reason for an object that responds with 500 because of its AccessPolicy.
const reasonInvalidPolicy = "InvalidPolicy"

// compileAccessPolicy compiles an AccessPolicy. The view, which exists for the compilation of one record, caches the
// result.
func (v *view) compileAccessPolicy(p *attach.Policy) guarded {
	if g, known := v.guards[p]; known {
		return g
	}
	g := &feature.AccessPolicyCompiler{Cluster: v.c.cfg.Cluster, Policy: p.Object,
		Spec:    specOf[policyv1.AccessPolicySpec](p),
		Objects: policyResolver{v, p.Object}, MAC: v.c.cfg.Version, AllowLoopback: !v.c.cfg.SlicesFollow,
		Allows: v.c.cfg.Allows, ReportOnly: v.isReportOnly(p), HidesSecrets: v.c.cfg.HidesSecrets}
	g.Compile()
	if p.Unreadable != "" {
		g.Problems = []record.Problem{unreadableProblem(p)}
	}
	out := withRegexCost(v.withAssumedSettings(g))
	if v.guards == nil {
		v.guards = map[*attach.Policy]guarded{}
	}
	v.guards[p] = out
	return out
}

// accessPolicyEntry returns the entry that represents a compiled AccessPolicy in the record of the policy's target. It
// leaves out the Envoy filter configurations (record.Guard.Stages).
func accessPolicyEntry(g *feature.AccessPolicyCompiler, section string) record.Attached {
	out := record.Attached{Policy: g.Policy, Section: section, Settings: g.Settings, Guard: &record.Guard{}}
	out.Guard.Reports = g.ReportOnly
	if g.ReportOnly && len(g.Problems) > 0 {
		out.Guard.Idle = "it is invalid, so it reports nothing: " + g.Problems[0].Message
		return out
	}
	if len(g.Problems) > 0 {
		p := unresolved(reasonInvalidPolicy, fmt.Sprintf(
			"AccessPolicy %s cannot be enforced, so all requests are denied: %s", g.Policy.Name, g.Problems[0].Message))
		out.Guard.Problem = new(p.CausedBy(record.CodePolicyInvalid, g.Policy.AsCause()))
		return out
	}
	out.Guard.Digest, out.Guard.Addresses, out.Guard.Refs = g.Digest(), g.Addresses, g.Refs
	out.Guard.Authenticates = g.Spec.Authentication != nil && !g.ReportOnly
	out.Guard.Rules, out.Guard.Anonymous = g.Rules, g.Anonymous
	out.Guard.Exceptions, out.Guard.Limits, out.Guard.Trial = g.Exceptions, g.Limits, g.Trial
	out.Guard.Steps, out.Guard.Quota = len(g.Stages), g.GlobalLimits != nil
	out.Guard.Headers = g.Headers
	out.Guard.CountsAddresses = g.Allows(format.ClientAddresses) && slices.ContainsFunc(g.Spec.RateLimits,
		func(l policyv1.RateLimit) bool { return value(l.By).Type == policyv1.ByAddress })
	return out
}

// accessPolicySpecID returns the name of an AccessPolicy together with a hash of its spec, without the targetRefs. The
// result does not depend on the objects that the policy refers to, so it is known even while those objects are still
// being read.
func accessPolicySpecID(p *attach.Policy) string {
	spec := *specOf[policyv1.AccessPolicySpec](p)
	spec.TargetRefs = nil
	return p.Object.Name + "@" + record.Hash(mustJSON(spec))
}

func describeAccess(v *view, p *attach.Policy, out *record.Policy) {
	problems := v.compileAccessPolicy(p).Problems
	out.Problems = slices.Concat(out.Problems, problems, lostCheckProblems(v, p), v.compileAccessPolicy(p).Warnings,
		missingRateLimitService(v, p))
	if len(problems) > 0 && !slices.ContainsFunc(problems, blocksAcceptance) {
		result := "all requests to its targets are denied"
		if specOf[policyv1.AccessPolicySpec](p).Global != nil {
			result = "this version is not rolled out"
		} else if v.isReportOnly(p) {
			result = "it reports nothing"
		}
		refusal := accepted(string(gatewayv1.PolicyReasonInvalid),
			"a reference cannot be resolved, so "+result+frozen.SeeResolvedRefs)
		refusal.Code = record.CodeUnresolvedRefs
		out.Problems = append(out.Problems, refusal)
	}
	out.Trust = v.trustToJudge(v.compileAccessPolicy(p).Trust)
	addCompiledGlobalPolicy(v, p, out)
}

func blocksAcceptance(p record.Problem) bool {
	return p.Condition == string(gatewayv1.PolicyConditionAccepted)
}

func refuseAccessTarget(v *view, p *attach.Policy, t attach.Target) *record.Problem {
	if t.Group != gatewayv1.GroupName {
		return attach.NotFound("target %s is not a Gateway, a ListenerSet or a route: name an object of one of these "+
			"kinds", t)
	}
	problem := checkSectionExists(v, p.Object.Namespace, t)
	if problem != nil && v.checksMissingSections(t) && v.mayDeny(p) && absentTarget(v, p.Object.Namespace, t) == nil {
		problem.Message += "; until then, its parts without an AccessPolicy of their own deny all requests"
		problem.Code = record.CodeSectionNotFound
	}
	return problem
}

// credentialsOf returns the name of the AccessPolicy that a secret record is compiled from. ok is false for a TLS
// secret.
func credentialsOf(k record.Key) (policy string, ok bool) {
	rest, ok := strings.CutPrefix(k.Name, kindAccess+":")
	policy, _, _ = strings.Cut(rest, ":")
	return policy, ok
}

// plainCredentials returns the unencrypted Envoy secret for the AccessPolicy credential that has the record key k. If
// there is no such secret, it returns the reason.
func plainCredentials(v *view, k record.Key, policy string) (plain []byte, reason string) {
	if p := v.enforcedPolicy(k.Namespace, policy); p != nil {
		if data, ok := v.compileAccessPolicy(p).Secrets[k]; ok {
			return mustBytes(envoy.GenericSecret(secretName(k), data), nil), ""
		}
	}
	return nil, "cannot be compiled: see the status of the policy"
}

// refsOfPolicies returns the keys of the records that the attached policies depend on.
func refsOfPolicies(policies []record.Attached) (out []record.Key) {
	for _, a := range policies {
		if a.Guard == nil {
			continue
		}
		for _, k := range a.Guard.Refs {
			out = append(out, withEndpoints(k)...)
		}
	}
	return out
}
