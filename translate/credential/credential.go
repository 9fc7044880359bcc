// Package credential parses passwords and API keys for the compiler and for the agent that runs beside Envoy. It
// defines the settings of the agent's Basic and API key checks, and how credentials are serialized before they are
// encrypted. No error from this package quotes a password, a hash or a key.
package credential

// These are the names of the auth checks, for envoy.Question.
const (
	CheckBasic  = "basic"
	CheckAPIKey = "apiKey"
)

// Settings configures CheckBasic and CheckAPIKey. Header names are in lower case.
type Settings struct {
	// Policy is the key under which the agent stores the authenticated user's or client's name in the dynamic metadata
	// of ext_authz.
	Policy  string   `json:"policy"`
	Header  string   `json:"header,omitempty"`  // request header that also receives that name; optional
	Forward bool     `json:"forward,omitempty"` // the backend receives the credentials; otherwise they are removed
	Realm   string   `json:"realm,omitempty"`   // realm for CheckBasic; it needs no escaping
	From    []Source `json:"from,omitempty"`    // where CheckAPIKey looks for the key
	// Exempt means that the request needs no authentication. The check only removes credentials that are valid.
	Exempt bool `json:"exempt,omitempty"`
}

// Source is the place in a request that holds an API key. Exactly one field is set.
type Source struct {
	Header string `json:"header,omitempty"`
	Query  string `json:"query,omitempty"`
	Cookie string `json:"cookie,omitempty"`
}

// These limits apply to each policy, because every proxy of the policy's Gateways keeps the credentials in memory.
const (
	MaxEntries   = 5000 // users or API keys
	MaxLength    = 255  // bytes in a user name or in a password, as in Apache's htpasswd
	maxFileBytes = 512 << 10
	maxKeyBytes  = 1024
)

// failIfSkipped takes the results of ReadUsers or ReadKeys, and fails with the error of the first skipped entry, if
// any.
func failIfSkipped[T Users | Keys](all T, skipped []error, err error) (T, error) {
	if len(skipped) > 0 {
		return nil, skipped[0]
	}
	return all, err
}
