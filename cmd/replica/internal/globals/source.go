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

// Home is the one namespace whose AccessPolicies may be global. Its zero value means that it is not known.
type Home struct{ Cluster, Namespace string }

// ParseHome reads CLUSTER/NAMESPACE.
func ParseHome(text string) (Home, error) {
	cluster, namespace, _ := strings.Cut(text, "/")
	if cluster == "" || len(validation.IsDNS1123Label(namespace)) > 0 {
		return Home{}, errors.New("write CLUSTER/NAMESPACE, such as home/fleetgate-system")
	}
	return Home{cluster, namespace}, nil
}

// PolicyName returns the name of the AccessPolicy that has a record, and false unless it is one of this namespace.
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

// Misplaced returns why a global policy elsewhere has no effect.
func (h Home) Misplaced() string {
	if h.Cluster == "" {
		return "the home cluster is no member cluster, so no global policy is read: set --global-policies-from"
	}
	return "a global policy counts only in namespace " + h.Namespace + " of cluster " + h.Cluster +
		", so this one has no effect: move it there, or replace global with targetRefs"
}

// source is what the object of a policy asks for. If it is neither valid nor withdrawn, the last good version stays.
type source struct {
	key       record.Key
	valid     *record.GlobalPolicy
	withdrawn bool // the object is deleted, or is a valid policy with targets
	// emptied means that it has neither global nor targets. The API server drops a field whose last line is deleted.
	emptied bool
	moved   bool // global policies count in another namespace now
}

// sourceIn reads the record of an AccessPolicy, which need not exist.
func sourceIn(state *assemble.State, k record.Key) source {
	served, _ := state.InEffect("", k)
	if p, ok := served.Value.(*record.Policy); ok {
		return sourceOf(k, p)
	}
	return source{key: k, withdrawn: !slices.Contains(state.PoliciesOf(k.Cluster, k.Namespace), k)}
}

func sourceOf(k record.Key, p *record.Policy) source {
	out := source{key: k}
	switch {
	case slices.ContainsFunc(p.Problems, func(q record.Problem) bool { return q.Condition == "Accepted" }):
	case p.Global == nil:
		out.withdrawn = len(p.Targets) > 0
		out.emptied = !out.withdrawn
	case p.Global.ID != "":
		out.valid = p.Global
	}
	return out
}

// wanted returns the version that all clusters are to run in the end, nil = none. r may be nil.
func (s source) wanted(r *record.GlobalRollout, now time.Time) *record.GlobalPolicy {
	p := s.valid
	if p == nil && r != nil && !s.withdrawn {
		p = &r.Newest
	}
	if p == nil || hasEnded(p, now) {
		return nil
	}
	return p
}

func hasEnded(p *record.GlobalPolicy, now time.Time) bool {
	return p.Until != 0 && now.Unix() >= p.Until
}
