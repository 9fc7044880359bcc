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

// These are the values of Problem.Code. In their comments, "the cause" is the object that Problem.Cause identifies. The
// codes are stored, and the admin API sends them, so never change or reuse a code.
const (
	// CodeReferentNotFound means that a referenced object (Problem.Cause) does not exist, or cannot be read.
	CodeReferentNotFound = "ReferentNotFound"
	// CodeReferentInvalid means that a referenced object (Problem.Cause) exists, but cannot be used.
	CodeReferentInvalid = "ReferentInvalid"
	// CodeNoReferenceGrant means that no ReferenceGrant allows the reference to the object in Problem.Cause.
	CodeNoReferenceGrant = "NoReferenceGrant"
	// CodeUnresolvedRefs means that the object is not accepted because its ResolvedRefs condition is False.
	CodeUnresolvedRefs = "UnresolvedRefs"
	// CodeClassNotFound means that the GatewayClass in Problem.Cause does not exist.
	CodeClassNotFound = "ClassNotFound"
	// CodeParentNotFound means that the parent Gateway or ListenerSet in Problem.Cause does not exist.
	CodeParentNotFound = "ParentNotFound"
	// CodeParentNotAccepted means that the parent Gateway or ListenerSet in Problem.Cause is not accepted.
	CodeParentNotAccepted = "ParentNotAccepted"
	// CodeListenerSetNotAllowed means that the Gateway in Problem.Cause does not allow the ListenerSet.
	CodeListenerSetNotAllowed = "ListenerSetNotAllowed"
	// CodePolicyInvalid means that requests are denied because the AccessPolicy in Problem.Cause is invalid.
	CodePolicyInvalid = "PolicyInvalid"
	// CodeSectionNotFound means that requests are denied because an AccessPolicy's sectionName names a listener or rule
	// that does not exist. Problem.Cause is that policy, unless the problem is reported on the policy itself.
	CodeSectionNotFound = "SectionNotFound"
	// CodeListenerClosed means that the listener in Problem.Cause cannot enforce its AccessPolicies, and denies all
	// requests.
	CodeListenerClosed = "ListenerClosed"
	// CodeAddressesUnknown means that the global policy in Problem.Cause denies all requests, because client addresses
	// are unknown.
	CodeAddressesUnknown = "AddressesUnknown"
	// CodeTargetNotServed means that no Gateway serves any target of a policy.
	CodeTargetNotServed = "TargetNotServed"
	// CodeTargetNotAccepted means that a parent does not accept the route that a policy targets.
	CodeTargetNotAccepted = "TargetNotAccepted"
	// CodeSettingWithheld means that a policy field does not apply to the requests that Envoy itself sends to an
	// authorization server or a telemetry collector.
	CodeSettingWithheld = "SettingWithheld"
	// CodePortsWithheld means that a Gateway cannot be reached at the node ports or host ports of its class, because
	// the class keeps them for other namespaces.
	CodePortsWithheld = "PortsWithheld"
)

// CausedBy returns a copy of the problem with the given code and cause.
func (p Problem) CausedBy(code string, cause Cause) Problem {
	p.Code, p.Cause = code, cause
	return p
}

// AsCause returns a Cause that refers to the whole object.
func (o Object) AsCause() Cause { return Cause{Kind: o.Kind, Namespace: o.Namespace, Name: o.Name} }
