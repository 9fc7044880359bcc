// SPDX-License-Identifier: Apache-2.0

package record

// Cause identifies the object that causes a problem. That object is in the same member cluster as the object that has
// the problem, unless the cause is a global policy.
type Cause struct {
	Kind      string `json:"kind,omitempty"` // "" with CodeParentNotFound means a Gateway or a ListenerSet
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	Part      string `json:"part,omitempty"` // a port or a listener; "" for the whole object
}

// The problem codes. They are stored, and the admin API sends them, so never change or reuse a code.
const (
	// CodeReferentNotFound means that the cause does not exist, or cannot be read.
	CodeReferentNotFound = "ReferentNotFound"
	// CodeReferentInvalid means that the cause exists, but cannot be used.
	CodeReferentInvalid = "ReferentInvalid"
	// CodeNoReferenceGrant means that no ReferenceGrant allows the reference to the cause.
	CodeNoReferenceGrant = "NoReferenceGrant"
	// CodeUnresolvedRefs means that the object is not accepted because its ResolvedRefs condition is False.
	CodeUnresolvedRefs = "UnresolvedRefs"
	// CodeClassNotFound means that the cause, a GatewayClass, does not exist.
	CodeClassNotFound = "ClassNotFound"
	// CodeParentNotFound means that the cause, a parent, does not exist.
	CodeParentNotFound = "ParentNotFound"
	// CodeParentNotAccepted means that the cause, a Gateway or a ListenerSet, is not accepted.
	CodeParentNotAccepted = "ParentNotAccepted"
	// CodeListenerSetNotAllowed means that the cause, a Gateway, does not allow the ListenerSet.
	CodeListenerSetNotAllowed = "ListenerSetNotAllowed"
	// CodePolicyInvalid means that requests are denied because the cause, an AccessPolicy, is invalid.
	CodePolicyInvalid = "PolicyInvalid"
	// CodeSectionNotFound means that requests are denied because an AccessPolicy's sectionName names a listener or rule
	// that does not exist. The cause is that policy, except in the problem that is reported on the policy itself.
	CodeSectionNotFound = "SectionNotFound"
	// CodeListenerClosed means that the cause, a listener, cannot enforce its AccessPolicies and denies all requests.
	CodeListenerClosed = "ListenerClosed"
	// CodeAddressesUnknown means that the cause, a global policy, denies all requests because client addresses are
	// unknown.
	CodeAddressesUnknown = "AddressesUnknown"
	// CodeTargetNotServed means that no Gateway serves any target of a policy.
	CodeTargetNotServed = "TargetNotServed"
	// CodeTargetNotAccepted means that a parent does not accept the route that a policy targets.
	CodeTargetNotAccepted = "TargetNotAccepted"
	// CodeSettingWithheld means that a policy field does not apply to the requests that Envoy itself sends to an
	// authorization server or a collector.
	CodeSettingWithheld = "SettingWithheld"
)

// CausedBy returns a copy of the problem with the given code and cause.
func (p Problem) CausedBy(code string, cause Cause) Problem {
	p.Code, p.Cause = code, cause
	return p
}

// AsCause returns a Cause that refers to the whole object.
func (o Object) AsCause() Cause { return Cause{Kind: o.Kind, Namespace: o.Namespace, Name: o.Name} }
