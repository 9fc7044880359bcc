package v1alpha1

// AccessRule allows or denies some requests.
type AccessRule struct {
	// action is Allow or Deny. A denied request gets 403.
	Action RuleAction `json:"action"`
	// match selects the requests to which the rule applies. A rule without match must be the last. The default is all
	// requests.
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

// RequestMatch selects the requests that meet all of its fields. In a Deny rule or a rate limit, it also selects other
// spellings of a request, such as a path in upper case.
// +kubebuilder:validation:MinProperties=1
type RequestMatch struct {
	// paths matches a request whose path matches any entry.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	Paths []PathMatch `json:"paths,omitempty"`
	// methods matches a request with any of these HTTP methods.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=32
	// +kubebuilder:validation:items:Pattern=`^[A-Z][A-Z_-]*$`
	// +kubebuilder:validation:items:XValidation:rule="self == self.upperAscii() && !self.contains('*')",message="a method is written in upper case, like DELETE; to match all, leave methods out"
	// +listType=atomic
	Methods []string `json:"methods,omitempty"`
	// headers matches a request that meets all of these conditions on headers.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=8
	// +listType=atomic
	Headers []HeaderMatch `json:"headers,omitempty"`
	// addresses matches a client with any of these IP addresses, or in any of these CIDR ranges.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=49
	// +kubebuilder:validation:items:Pattern=`^(((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:]+(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$`
	// +listType=atomic
	Addresses []string `json:"addresses,omitempty"`
	// claims matches a request whose token or session meets all of these conditions. Only a token or session that this
	// policy has validated counts.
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
	// anyOf matches a header that equals any of these values. Without anyOf and contains, the header only has to be
	// present.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=256
	// +kubebuilder:validation:items:Pattern=`^[!-~]([ -~]*[!-~])?$`
	// +listType=atomic
	AnyOf []string `json:"anyOf,omitempty"`
	// contains matches a header whose value contains any of these strings. Deny rules and rate limits ignore case.
	// Allow rules and skipAuthentication do not.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=256
	// +kubebuilder:validation:items:Pattern=`^[!-~]([ -~]*[!-~])?$`
	// +listType=atomic
	Contains []string `json:"contains,omitempty"`
}
