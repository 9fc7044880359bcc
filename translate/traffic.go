package translate

import (
	"fmt"
	"math"
	"slices"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// kindTraffic is the kind of the policy that limits the retries to a backend (GEP-3388). Like a BackendTLSPolicy, it is
// in the backend's namespace, and is compiled into the backend's record.
const kindTraffic = "XBackendTrafficPolicy"

// trafficPolicies returns the XBackendTrafficPolicies of a namespace that target a backend, by precedence. service is
// the name of the Service, or the prefixed name of an XBackend (see xbackendPrefix).
func trafficPolicies(v *view, namespace, service string) (out []*trafficFact) {
	out = set[trafficFact](v, input{inputTraffic, namespace, service})
	slices.SortStableFunc(out, func(a, b *trafficFact) int { return older(a.identity, b.identity) })
	return out
}

// targeted returns the name of the targeted Service, or the prefixed name of the targeted XBackend. It returns "" for
// targets of other kinds.
func targeted(t gatewayv1.LocalPolicyTargetReference) string {
	switch {
	case t.Group == "" && t.Kind == "Service":
		return string(t.Name)
	case t.Group == gatewayxv1alpha1.GroupName && t.Kind == kindXBackend:
		return xbackendPrefix + string(t.Name)
	}
	return ""
}

// retryBudget returns the retry budget of a backend, or nil if no valid policy sets one.
func retryBudget(v *view, namespace, service string) *envoy.RetryBudget {
	policies := trafficPolicies(v, namespace, service)
	if len(policies) == 0 {
		return nil
	}
	budget, problems := readTraffic(policies[0].spec)
	if len(problems) > 0 {
		return nil
	}
	return budget
}

// limitRetries adds the retry budget of a backend, if it has one, to its cluster.
func limitRetries(v *view, k record.Key, c *clusterv3.Cluster) *clusterv3.Cluster {
	if b := retryBudget(v, k.Namespace, serviceOfKey(k)); b != nil && c != nil {
		envoy.LimitRetries(c, *b)
	}
	return c
}

// readTraffic reads a policy, and returns the problems that prevent it from being applied.
func readTraffic(spec *gatewayxv1alpha1.BackendTrafficPolicySpec) (*envoy.RetryBudget, []record.Problem) {
	if spec.SessionPersistence != nil {
		return nil, []record.Problem{accepted(string(gatewayv1.PolicyReasonInvalid),
			"sessionPersistence of an XBackendTrafficPolicy is deprecated and not supported, so the whole policy is "+
				"ignored: remove it")}
	}
	if spec.RetryConstraint == nil {
		return nil, nil
	}
	budget, err := readRetryConstraint(spec.RetryConstraint)
	if err != nil {
		return nil, []record.Problem{accepted(string(gatewayv1.PolicyReasonInvalid),
			fmt.Sprintf("retryConstraint: %v", err))}
	}
	return budget, nil
}

// Defaults of a retry constraint (GEP-3388). The CRD sets them too.
const (
	defaultBudgetPercent  = 20
	defaultBudgetInterval = 10 * time.Second
	defaultRetries        = 10 // per second, for minRetryRate
)

// readRetryConstraint reads a retry budget. Percent and interval mean the same in Envoy as in GEP-3388. Envoy has no
// minimum rate, but a minimum number of concurrent retries, so n retries per second become n concurrent retries. The
// two are equal if a try takes one second. If it takes less, Envoy permits more retries.
func readRetryConstraint(in *gatewayxv1alpha1.RetryConstraint) (*envoy.RetryBudget, error) {
	out := &envoy.RetryBudget{Percent: defaultBudgetPercent, Interval: defaultBudgetInterval,
		MinConcurrency: defaultRetries}
	if b := in.Budget; b != nil {
		if b.Percent != nil {
			out.Percent = float64(*b.Percent)
		}
		if b.Interval != nil {
			var err error
			if out.Interval, err = duration("budget.interval", b.Interval); err != nil {
				return nil, err
			}
		}
	}
	if out.Percent < 0 || out.Percent > 100 {
		return nil, fmt.Errorf("budget.percent %v is not a percentage: write 0 to 100", out.Percent)
	}
	return out, readMinRetryRate(in.MinRetryRate, out)
}

func readMinRetryRate(in *gatewayxv1alpha1.RequestRate, out *envoy.RetryBudget) error {
	if in == nil {
		return nil
	}
	count, interval := defaultRetries, time.Second
	if in.Count != nil {
		count = *in.Count
	}
	if in.Interval != nil {
		var err error
		if interval, err = duration("minRetryRate.interval", in.Interval); err != nil {
			return err
		}
	}
	if count < 0 || interval <= 0 {
		return fmt.Errorf("minRetryRate of %d in %v is not valid: write a count and an interval above 0",
			count, interval)
	}
	out.MinConcurrency = uint32(min(math.Ceil(float64(count)/interval.Seconds()), maxRetryConcurrency))
	return nil
}

// maxRetryConcurrency is far above the number of concurrent requests of any proxy.
const maxRetryConcurrency = 1_000_000

// compileTrafficPolicy compiles the record of an XBackendTrafficPolicy.
func compileTrafficPolicy(v *view, namespace, name string) record.Policy {
	f := fact[trafficFact](v, kindTraffic, namespace, name)
	out := record.Policy{Object: f.object}
	var excluded []record.Problem
	for _, t := range f.spec.TargetRefs {
		p := f.target(v, namespace, t)
		if p != nil {
			excluded = append(excluded, *p)
		}
		if service := targeted(t); service != "" && !slices.Contains(out.Services, service) {
			out.Services = append(out.Services, service)
		}
	}
	_, problems := readTraffic(f.spec)
	out.Problems = append(setTargetCondition(excluded, len(f.spec.TargetRefs)), problems...)
	return out
}

// target returns the reason why a policy does not apply to one of its targets, or nil if it does.
func (f *trafficFact) target(v *view, namespace string, t gatewayv1.LocalPolicyTargetReference) *record.Problem {
	var p record.Problem
	switch {
	case targeted(t) == "":
		p = accepted(string(gatewayv1.PolicyReasonTargetNotFound),
			fmt.Sprintf("target %s %s is neither a core Service nor an XBackend: name one of these", t.Kind, t.Name))
	case v.read(input{string(t.Kind), namespace, string(t.Name)}) == nil:
		p = accepted(string(gatewayv1.PolicyReasonTargetNotFound),
			fmt.Sprintf("%s %s does not exist: create it, or name another", t.Kind, t.Name))
	default:
		winner := trafficPolicies(v, namespace, targeted(t))[0]
		if winner == f {
			return nil
		}
		p = conflicted(winner.object, t)
	}
	return &p
}
