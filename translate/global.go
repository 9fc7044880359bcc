package translate

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A global policy is an AccessPolicy with spec.global. It is compiled into its own record, which by itself affects no
// Gateway. The policy takes effect when the Raft leader rolls it out. The leader rolls out only the policies in the
// namespace where Fleetgate is installed.

const (
	defaultSoakTime = 10 * time.Second
	maxSoakTime     = time.Hour
	// maxGlobalPolicyBytes limits the compiled size of one version of a policy. A rollout's record holds several
	// versions.
	maxGlobalPolicyBytes = 128 << 10
)

// addCompiledGlobalPolicy adds the compiled form of a global policy to its record, or the problem that prevents
// compiling it.
func addCompiledGlobalPolicy(v *view, p *attach.Policy, out *record.Policy) {
	g := v.compileAccessPolicy(p).AccessPolicyCompiler
	if specOf[policyv1.AccessPolicySpec](p).Global == nil {
		return
	}
	if !v.c.cfg.Allows(format.GlobalPolicies) {
		out.Problems = append(out.Problems, accepted("Pending", fmt.Sprintf(
			"global needs format level %d, so the policy has no effect: run `fleetgate upgrade finish`",
			format.GlobalPolicies)))
		return
	}
	out.Global = new(record.GlobalPolicy)
	if len(g.Problems) > 0 {
		return
	}
	if compiled, err := compileGlobal(v, g); err != nil {
		out.Problems = append(out.Problems, accepted(string(gatewayv1.PolicyReasonInvalid), err.Error()))
	} else {
		out.Global = compiled
	}
}

func compileGlobal(v *view, g *feature.AccessPolicyCompiler) (_ *record.GlobalPolicy, err error) {
	if err := validateGlobalSpec(g.Spec); err != nil {
		return nil, err
	}
	in := g.Spec.Global
	out := &record.GlobalPolicy{Attached: accessPolicyEntry(g, ""), Emergency: in.Emergency, Soak: defaultSoakTime}
	if out.Clusters, err = canonicalSelector("clusterSelector", in.ClusterSelector); err != nil {
		return nil, err
	}
	if out.Gateways, err = canonicalSelector("gatewaySelector", in.GatewaySelector); err != nil {
		return nil, err
	}
	if out.Firewall, err = globalFirewallCluster(v, g); err != nil {
		return nil, err
	}
	out.Attached.Guard.Refs = nil // Other clusters cannot use the records of this one.
	if in.SoakSeconds != nil {
		out.Soak = time.Duration(*in.SoakSeconds) * time.Second
		if out.Soak < 0 || out.Soak > maxSoakTime {
			return nil, fmt.Errorf("global.soakSeconds must be from 0 to %.0f", maxSoakTime.Seconds())
		}
	}
	if percent := in.MaxRefusedPercent; percent != nil && (*percent < 1 || *percent > 100) {
		return nil, errors.New("global.maxRefusedPercent must be from 1 to 100")
	}
	if g.Allows(format.RolloutBrakes) { // Below that level, no rollout is stopped for refusals.
		out.MaxRefusedPercent = int(value(in.MaxRefusedPercent))
	}
	if in.Until != nil {
		out.Until = max(in.Until.Unix(), 1)
	}
	for _, f := range g.Filters {
		out.Filters = append(out.Filters, mustBytes(envoy.Any(f)))
	}
	payload, err := record.Marshal(out)
	if len(payload) > maxGlobalPolicyBytes {
		return nil, fmt.Errorf("global: the policy compiles to %d KiB, and the limit is %d KiB: split it",
			len(payload)>>10, maxGlobalPolicyBytes>>10)
	}
	// The ID is a hash of the payload, which includes the descriptions of the policy's settings. These descriptions
	// must use only texts from package frozen, because rewording one would change the ID.
	out.ID = record.Hash(payload)
	return out, err
}

// validateGlobalSpec repeats the validation rules of the CRD, because a cluster may have a different version of the
// CRD.
func validateGlobalSpec(spec *policyv1.AccessPolicySpec) error {
	takesAll := func(r policyv1.AccessRule) bool { return r.Match == nil }
	switch {
	case len(spec.TargetRefs) > 0 || spec.Authentication != nil || spec.Public:
		return errors.New("a global policy has only addresses, rules, rateLimits and firewall: remove targetRefs, " +
			"authentication and public")
	case len(spec.Rules) > 0 && !slices.ContainsFunc(spec.Rules, takesAll):
		return errors.New("rules: say what happens to all other requests: end them with {action: Allow} or " +
			"{action: Deny}")
	}
	return nil
}

// canonicalSelector returns the canonical text of a label selector. An empty string selects everything.
func canonicalSelector(field string, in *metav1.LabelSelector) (string, error) {
	if in == nil {
		return "", nil
	}
	selector, err := metav1.LabelSelectorAsSelector(in)
	if err != nil {
		return "", fmt.Errorf("global.%s is not valid (%w): correct it", field, err)
	}
	requirements, _ := selector.Requirements()
	var each []string
	for _, r := range requirements {
		each = append(each, r.String())
	}
	slices.Sort(each) // The library does not define the order of requirements with the same key.
	return strings.Join(each, ","), nil
}
