package v1alpha1

// AccessRule allows or denies some requests.
type AccessRule struct {
	// action is Allow, or Deny for the answer 403.
	Action RuleAction `json:"action"`
	// match selects the requests. Without it, the rule takes all, and must be the last.
	Match *RequestMatch `json:"match,omitempty"`
}

// RuleAction is what a rule does with a request.
// +kubebuilder:validation:Enum=Allow;Deny
type RuleAction string

// The actions of rules.
const (
	ActionAllow RuleAction = "Allow"
	ActionDeny  RuleAction = "Deny"
)

// RequestMatch selects the requests for which all of its fields hold. Where it denies or limits requests, it also
// selects other spellings of them, such as a path in upper case.
// +kubebuilder:validation:MinProperties=1
type RequestMatch struct {
	// paths lists paths, one of which the request must have.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	Paths []PathMatch `json:"paths,omitempty"`
	// methods lists methods, one of which the request must have.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=32
	// +kubebuilder:validation:items:Pattern=`^[A-Z][A-Z_-]*$`
	// +kubebuilder:validation:items:XValidation:rule="self == self.upperAscii() && !self.contains('*')",message="a method is written in upper case, like DELETE; to match all, leave methods out"
	// +listType=atomic
	Methods []string `json:"methods,omitempty"`
	// headers must all be in the request.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=8
	// +listType=atomic
	Headers []HeaderMatch `json:"headers,omitempty"`
	// addresses lists addresses and ranges, one of which must cover the client.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=49
	// +kubebuilder:validation:items:Pattern=`^(((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:]+(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$`
	// +listType=atomic
	Addresses []string `json:"addresses,omitempty"`
	// claims must all hold for the token that this policy has validated. None holds for a request without one.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	Claims []Claim `json:"claims,omitempty"`
}

// PathMatch is either a prefix or a whole path. Characters outside of ASCII, and spaces, are percent-encoded.
// +kubebuilder:validation:MinProperties=1
// +kubebuilder:validation:MaxProperties=1
type PathMatch struct {
	// prefix matches whole segments: /admin matches /admin and /admin/users, but not /administrator.
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:Pattern=`^/([-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$`
	// +kubebuilder:validation:XValidation:rule="self.startsWith('/') && !self.contains('*') && !self.contains('?')",message="a path begins with a slash, and has no wildcard or query: for /admin and all below it, write prefix: /admin"
	Prefix string `json:"prefix,omitempty"`
	// exact matches one path, with any query.
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:Pattern=`^/([-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$`
	// +kubebuilder:validation:XValidation:rule="self.startsWith('/') && !self.contains('*') && !self.contains('?')",message="a path begins with a slash, and has no wildcard or query: for /admin and all below it, write prefix: /admin"
	Exact string `json:"exact,omitempty"`
}

// HeaderMatch is a condition on a header of the request.
// +kubebuilder:validation:XValidation:rule="!has(self.anyOf) || !has(self.contains)",message="set either anyOf or contains"
type HeaderMatch struct {
	// name is the name of the header. It cannot be Host.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9_.-]+$`
	Name string `json:"name"`
	// anyOf lists values, one of which the header must have. Without it and contains, any value will do.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=256
	// +kubebuilder:validation:items:Pattern=`^[!-~]([ -~]*[!-~])?$`
	// +listType=atomic
	AnyOf []string `json:"anyOf,omitempty"`
	// contains lists texts, one of which the value must contain. Case matters only where the match admits requests.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=256
	// +kubebuilder:validation:items:Pattern=`^[!-~]([ -~]*[!-~])?$`
	// +listType=atomic
	Contains []string `json:"contains,omitempty"`
}
