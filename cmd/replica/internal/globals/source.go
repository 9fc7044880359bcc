package globals

import (
	"errors"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Home names the only namespace, and its cluster, whose AccessPolicies may be global. The zero value means that the
// namespace is unknown.
type Home struct{ Cluster, Namespace string }

// ParseHome parses text of the form CLUSTER/NAMESPACE.
func ParseHome(text string) (Home, error) {
	cluster, namespace, _ := strings.Cut(text, "/")
	if cluster == "" || len(validation.IsDNS1123Label(namespace)) > 0 {
		return Home{}, errors.New("write CLUSTER/NAMESPACE, such as home/fleetgate-system")
	}
	return Home{cluster, namespace}, nil
}

// PolicyName returns the name of the AccessPolicy with the record key k. It returns false unless k is an AccessPolicy
// in the home namespace.
func (h Home) PolicyName(k record.Key) (string, bool) {
	if k.Kind != record.KindPolicy {
		return "", false
	}
	kind, _, name := translate.ObjectOf(k)
	return name, kind == record.AccessPolicy && h == Home{k.Cluster, k.Namespace}
}

func (h Home) keyOf(policy string) record.Key {
	return record.Key{Cluster: h.Cluster, Namespace: h.Namespace, Kind: record.KindPolicy,
		Name: record.Join(record.AccessPolicy, policy)}
}

// MisplacedMessage explains why a global policy outside the home namespace has no effect.
func (h Home) MisplacedMessage() string {
	if h.Cluster == "" {
		return "the home cluster is no member cluster, so no global policy is read: set --global-policies-from"
	}
	return "a global policy counts only in namespace " + h.Namespace + " of cluster " + h.Cluster +
		", so this one has no effect: move it there, or replace global with targetRefs"
}

// policySource describes the AccessPolicy object that defines a global policy. If the object is neither valid nor
// withdrawn, the last valid version stays in force.
type policySource struct {
	key          record.Key
	object       record.Object
	validVersion *record.GlobalPolicy
	withdrawn    bool // The object is deleted, or is now a valid policy with targetRefs.
	// globalFieldMissing means that the object has neither spec.global nor targetRefs. This happens when a user deletes
	// the last line under spec.global, because the API server then drops the field.
	globalFieldMissing bool
	namespaceChanged   bool // Global policies are now read from another namespace.
}

// readPolicySource reads the record of an AccessPolicy, which need not exist.
func readPolicySource(state *assemble.State, k record.Key) policySource {
	served, _ := state.InEffect("", k)
	if p, ok := served.Value.(*record.Policy); ok {
		return sourceOf(k, p)
	}
	return policySource{key: k, withdrawn: !slices.Contains(state.PoliciesOf(k.Cluster, k.Namespace), k)}
}

func sourceOf(k record.Key, p *record.Policy) policySource {
	out := policySource{key: k, object: p.Object}
	switch {
	case slices.ContainsFunc(p.Problems, func(q record.Problem) bool { return q.Condition == "Accepted" }):
	case p.Global == nil:
		out.withdrawn = len(p.Targets) > 0
		out.globalFieldMissing = !out.withdrawn
	case p.Global.ID != "":
		out.validVersion = p.Global
	}
	return out
}

// wantedVersion returns the version that all clusters should eventually run, or nil if there is none. r may be nil.
func (s policySource) wantedVersion(r *record.GlobalRollout, now time.Time) *record.GlobalPolicy {
	p := s.validVersion
	if p == nil && r != nil && !s.withdrawn {
		p = &r.Newest
	}
	if p == nil || hasExpired(p, now) {
		return nil
	}
	return p
}

func hasExpired(p *record.GlobalPolicy, now time.Time) bool {
	return p.Until != 0 && now.Unix() >= p.Until
}
