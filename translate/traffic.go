package translate

import (
	"fmt"
	"math"
	"time"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"

	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
)

// kindTraffic is the kind of the policy that limits the retries to a backend (GEP-3388). Like a BackendTLSPolicy, it is
// in the backend's namespace, and is compiled into the backend's record.
const kindTraffic = "XBackendTrafficPolicy"

// backendOfTarget returns the backendref.Target of a backend that policies may target, and "" for other targets.
func backendOfTarget(t attach.Target) string {
	if kind, _ := backendref.Find(t.Group, t.Kind); kind.IsTarget() {
		return backendref.Target(t.Kind, t.Name)
	}
	return ""
}

// targetOfBackend returns the object that a backend is compiled from, as the target of policies.
func targetOfBackend(k record.Key) attach.Target {
	in := backendObject(k)
	return attach.Target{Group: backendref.Named(in.kind).Group, Kind: in.kind, Name: in.name}
}

// retryBudget returns the retry budget of a backend, or nil if no valid policy sets one.
func retryBudget(v *view, k record.Key) *upstream.RetryBudget {
	target := targetOfBackend(k)
	p := v.candidates(kindTraffic, k.Namespace, target).Winner(target)
	if p == nil || !mayTarget(kindTraffic, target) {
		return nil
	}
	budget, problems := readTraffic(specOf[gatewayxv1alpha1.BackendTrafficPolicySpec](p))
	if len(problems) > 0 {
		return nil
	}
	return budget
}

// readTraffic reads a policy, and returns the problems that prevent it from being applied.
func readTraffic(spec *gatewayxv1alpha1.BackendTrafficPolicySpec) (*upstream.RetryBudget, []record.Problem) {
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
func readRetryConstraint(in *gatewayxv1alpha1.RetryConstraint) (*upstream.RetryBudget, error) {
	out := &upstream.RetryBudget{Percent: defaultBudgetPercent, Interval: defaultBudgetInterval,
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

func readMinRetryRate(in *gatewayxv1alpha1.RequestRate, out *upstream.RetryBudget) error {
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

func describeBudget(_ *view, p *attach.Policy, out *record.Policy) {
	_, problems := readTraffic(specOf[gatewayxv1alpha1.BackendTrafficPolicySpec](p))
	out.Problems = append(out.Problems, problems...)
}

func refuseBudgetTarget(v *view, p *attach.Policy, t attach.Target) *record.Problem {
	if !mayTarget(kindTraffic, t) {
		return attach.NotFound("target %s %s is neither a core Service nor an XBackend: name one of these", t.Kind,
			t.Name)
	}
	return absentTarget(v, p.Object.Namespace, t)
}
