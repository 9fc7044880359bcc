package explain

import (
	"fmt"
	"net/netip"
	"net/url"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Probe is a request or a connection that a client might make.
type Probe struct {
	URL    *url.URL // its scheme is http, https, tls, tcp or udp
	Method string
	Header []string   // each in the form "Name: value"
	From   netip.Addr // the client's address; the zero value stands for an address that the Gateway does not trust
}

// Answer describes what the Envoys of one Gateway do with a Probe.
type Answer struct {
	Listens bool // the Gateway has a listener on the port
	// name of the Gateway listener that gets the probe; empty if unknown, or if the port's listeners share one filter
	// chain
	Listener string
	Hostname string         // the most specific hostname that matches
	Route    string         // "Kind namespace/name, rule N, match N"; empty if no route is involved
	Object   record.Object  // the kind, namespace and name of the object in Route
	Rule     int            // index of the rule in Route; 0 for an L4 route
	Taken    *routev3.Route // the Envoy route that Route was compiled to; nil for an L4 route
	Others   []string
	Outcomes []Outcome
	Requires []Requirement
	// Authorizers is a fingerprint of the settings of the rule's ExternalAuth filters, so that two Answers differ if
	// these settings do. It is empty if the rule has no such filter.
	Authorizers string
	Policies    []Policy   // ordered from the Gateway to the rule, followed by the backends' policies
	Selectors   []Selector // in the order of Policies
	// Enforced holds the records of the enforced AccessPolicies in Policies, in the same order.
	Enforced []assemble.Applied
	Vouched  []string // the headers that the listener's own filters may set
	Notes    []string
	Index    uint64 // highest log index of the resources that the answer is based on
}

// Action says what Envoy does with a request or a connection.
type Action string

// The values of Action.
const (
	Forward  Action = "Forward"  // Envoy forwards to Backend
	Redirect Action = "Redirect" // Envoy redirects to Location, with Status
	Respond  Action = "Respond"  // Envoy answers with Status, for a Reason
	Close    Action = "Close"    // Envoy accepts no connection, or closes it without an answer, for a Reason
)

// Outcome is what happens to a share of the requests or connections.
type Outcome struct {
	Action  Action  `json:"action"`
	Percent float64 `json:"percent"`
	// Backend is also set for Respond and Close, if the reason is that the backend cannot be used.
	Backend  *Backend `json:"backend,omitempty"`
	Status   int      `json:"status,omitempty"`
	Location string   `json:"location,omitempty"`
	Reason   string   `json:"reason,omitempty"`
	Body     string   `json:"body,omitempty"` // first 200 bytes of a fixed response
	// Host and Path are the values that the backend receives, if they differ from the client's. Path includes the
	// query.
	Host string `json:"host,omitempty"`
	Path string `json:"path,omitempty"`
}

// Backend is a port of a Service, a ServiceImport or an XBackend, or a pool of model servers.
type Backend struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Port      int    `json:"port,omitempty"`
	Endpoints int    `json:"endpoints"` // number of ready endpoints; a DNS name counts as one
	// Picker is the Service that chooses among the endpoints of an InferencePool.
	Picker string `json:"picker,omitempty"`
}

// Requirement is a condition that the outcomes depend on, and that a Probe cannot evaluate.
type Requirement string

// The values of Requirement.
const (
	ProxyProtocol     Requirement = "ProxyProtocol"
	ClientCertificate Requirement = "ClientCertificate"
	Authorization     Requirement = "Authorization"
	AllowedAddress    Requirement = "AllowedAddress"
	Credentials       Requirement = "Credentials"
	Claims            Requirement = "Claims"
	WithinLimits      Requirement = "WithinLimits"
)

var requirementTexts = map[Requirement]string{
	ProxyProtocol:     "the connection begins with a PROXY header",
	ClientCertificate: "the client has a trusted certificate",
	Authorization:     "external authorization allows it",
	AllowedAddress:    "the client's address is allowed",
	Credentials:       "the client has valid credentials",
	Claims:            "its token has the required claims",
	WithinLimits:      "no rate limit is reached",
}

const fromFlagHint = " (--from sets it)"

// String describes the outcomes in words.
func (a Answer) String() string { return a.describe(fromFlagHint) }

// WithoutHints is like String, but does not mention the flags of `fleetgate explain`.
func (a Answer) WithoutHints() string { return a.describe("") }

func (a Answer) describe(addressHint string) string {
	var parts []string
	for _, o := range a.Outcomes {
		if len(a.Outcomes) == 1 {
			parts = append(parts, o.String())
		} else {
			parts = append(parts, fmt.Sprintf("%.4g%%: %s", o.Percent, o))
		}
	}
	if len(a.Requires) > 0 {
		parts = append(parts, describeRequirements(a.Requires, addressHint))
	}
	return strings.Join(parts, "; ")
}

func describeRequirements(requires []Requirement, addressHint string) string {
	var provided []string
	for _, r := range requires {
		text := requirementTexts[r]
		if r == AllowedAddress {
			text += addressHint
		}
		provided = append(provided, text)
	}
	return "only if " + strings.Join(provided, ", and ")
}

// String describes the outcome in words, without its share.
func (o Outcome) String() string {
	var text string
	switch o.Action {
	case Forward:
		text = fmt.Sprintf("forwards to %s (%d endpoints)", o.Backend, o.Backend.Endpoints)
		if o.Backend.Endpoints == 1 {
			text = fmt.Sprintf("forwards to %s (1 endpoint)", o.Backend)
		}
		if o.Host+o.Path != "" {
			text += " as " + o.Host + o.Path
		}
		if o.Backend.Picker != "" {
			text += ", where the picker " + o.Backend.Picker + " chooses"
		}
	case Redirect:
		text = fmt.Sprintf("redirects (%d) to %s", o.Status, o.Location)
	case Respond:
		text = fmt.Sprintf("answers %d", o.Status)
		if o.Body != "" {
			text += fmt.Sprintf(" with %q", o.Body)
		}
	case Close:
		text = "no connection"
	}
	if o.Reason != "" {
		text += ": " + o.Reason
	}
	return text
}

// String names the backend as a backendRef does.
func (b Backend) String() string {
	if b.Port == 0 {
		return fmt.Sprintf("%s %s/%s", b.Kind, b.Namespace, b.Name)
	}
	return fmt.Sprintf("%s %s/%s:%d", b.Kind, b.Namespace, b.Name, b.Port)
}

// backendOf returns the backend of a record.
func backendOf(k record.Key) *Backend {
	name, _ := backendref.Parse(k.Name)
	return &Backend{Kind: name.Kind, Namespace: k.Namespace, Name: name.Object, Port: int(name.Port)}
}
