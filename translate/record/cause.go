// SPDX-License-Identifier: Apache-2.0

package record

// Cause is the object that causes a problem. It is in the cluster of the object that has the problem, unless it is a
// global policy.
type Cause struct {
	Kind      string `json:"kind,omitempty"` // "" = a Gateway or a ListenerSet, with CodeParentNotFound
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	Part      string `json:"part,omitempty"` // a port or a listener, "" = the whole object
}

// The codes of problems. They are stored, and the admin API sends them: never change or reuse one.
const (
	// CodeReferentNotFound means that the cause does not exist, or cannot be read.
	CodeReferentNotFound = "ReferentNotFound"
	// CodeReferentInvalid means that the cause exists, but cannot be used.
	CodeReferentInvalid = "ReferentInvalid"
	// CodeNoReferenceGrant means that no ReferenceGrant allows the reference to the cause.
	CodeNoReferenceGrant = "NoReferenceGrant"
	// CodeUnresolvedRefs means that the object is not accepted because of its condition ResolvedRefs.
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
	// CodeSectionNotFound means that requests are denied because an AccessPolicy names a section that does not exist.
	// That policy is the cause, except in its own problem.
	CodeSectionNotFound = "SectionNotFound"
	// CodeListenerClosed means that the cause, a listener, cannot enforce its AccessPolicies and denies all requests.
	CodeListenerClosed = "ListenerClosed"
	// CodeAddressesUnknown means that the cause, a global policy, denies all requests for lack of client addresses.
	CodeAddressesUnknown = "AddressesUnknown"
	// CodeTargetNotServed means that no Gateway serves any target of a policy.
	CodeTargetNotServed = "TargetNotServed"
	// CodeTargetNotAccepted means that a parent does not accept the route that a policy targets.
	CodeTargetNotAccepted = "TargetNotAccepted"
	// CodeSettingWithheld means that a field of a policy does not apply to the requests that proxies send to a server.
	CodeSettingWithheld = "SettingWithheld"
)

// CausedBy returns the problem with a code and a cause.
func (p Problem) CausedBy(code string, cause Cause) Problem {
	p.Code, p.Cause = code, cause
	return p
}

// AsCause returns the whole object as the cause of a problem.
func (o Object) AsCause() Cause { return Cause{Kind: o.Kind, Namespace: o.Namespace, Name: o.Name} }
