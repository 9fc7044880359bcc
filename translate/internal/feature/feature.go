// Package feature turns the settings of policies and filters into Envoy's configuration. Each feature has one file:
// it validates its settings, and returns the configuration of filters together with the records that these need.
//
// Features never change a listener. They configure filters that every connection manager has (see envoy.Filters).
package feature

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Objects gives a feature the objects that a policy refers to. Whatever it reads, found or not, becomes a dependency.
type Objects interface {
	// Data returns the data of a ConfigMap or a Secret in the policy's namespace.
	Data(kind, name string) (map[string][]byte, error)
	// Server resolves a backend that proxies send requests of their own to.
	Server(ref gatewayv1.BackendObjectReference, grpc bool) (Server, error)
	// Allows reports whether the group has reached a format level.
	Allows(level int) bool
}

// Server is a backend that a filter calls.
type Server struct {
	Key                record.Key
	Cluster, Authority string
}

// Unresolved is the error of a reference that leads to nothing usable. All other errors make a policy invalid.
type Unresolved struct {
	Reason, Message string
	Code            string       // as in record.Problem
	Cause           record.Cause // zero = other references to the same object may work
}

func (u *Unresolved) Error() string { return u.Message }

// ReasonInvalidData is the reason of an Unresolved whose Secret or ConfigMap is missing or malformed.
const ReasonInvalidData = "InvalidDataRef"

// badData returns the error of a Secret or ConfigMap that cannot be used. It must not quote the data.
func badData(format string, args ...any) error {
	return &Unresolved{Reason: ReasonInvalidData, Message: fmt.Sprintf(format, args...)}
}

// problemOf returns the problem that a status reports for the error of a field.
func problemOf(field string, err error) record.Problem {
	out := record.Problem{Condition: string(gatewayv1.PolicyConditionAccepted), Rule: -1,
		Reason: string(gatewayv1.PolicyReasonInvalid), Message: field + ": " + err.Error(), Field: field}
	if u, ok := errors.AsType[*Unresolved](err); ok {
		out.Condition, out.Reason, out.Code, out.Cause = "ResolvedRefs", u.Reason, u.Code, u.Cause
	}
	return out
}

// notice notes that a field of the policy is valid, but may not do what its author expects.
func (g *Guard) notice(field, message string) {
	p := record.Limited(-1, field+": "+message)
	p.Field = field
	g.Skipped = append(g.Skipped, p)
}

// Value returns the value that a reference names in a ConfigMap or a Secret. Without a key, that is the value of the
// first usual key that exists, or else the only one.
func Value(objects Objects, kind string, ref v1alpha1.KeyRef, usual ...string) ([]byte, error) {
	data, err := objects.Data(kind, ref.Name)
	if err != nil {
		return nil, err
	}
	keys := slices.Sorted(maps.Keys(data))
	wanted := []string{ref.Key}
	if ref.Key == "" {
		wanted = usual
		if len(keys) == 1 {
			wanted = keys
		}
	}
	for _, key := range wanted {
		if v, ok := data[key]; ok {
			return v, nil
		}
	}
	has := strings.Join(keys[:min(len(keys), 10)], ", ")
	if ref.Key == "" {
		return nil, badData("%s %s has %d keys (%s): name one in the field key", kind, ref.Name, len(keys), has)
	}
	return nil, badData("%s %s has no key %q, only [%s]: add it, or name another", kind, ref.Name, ref.Key, has)
}
