// Package plan holds the command line's half of `fleetgate plan`: it turns manifests into a Proposal, and prints the
// Results that replicas return. Package planner of the replica computes them.
package plan

import (
	"encoding/json"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/accesslog"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/explain"
)

// The limits of a Proposal.
const (
	MaxObjects = 50_000   // applied and deleted
	MaxBytes   = 64 << 20 // as JSON
)

// Proposal is a change of one member cluster. It is the first JSON value in the body of POST /v1/plan. If Replay is
// set, the values after it are of the type accesslog.Entry.
type Proposal struct {
	Cluster string      `json:"cluster"`
	Objects []Object    `json:"objects,omitempty"`
	Deleted []event.Ref `json:"deleted,omitempty"`
	Replay  bool        `json:"replay,omitempty"`
	Gateway string      `json:"gateway,omitempty"` // namespace/name of the one that gets the log's requests, "" = any
}

// Object is a valid object of a manifest, with its defaults.
type Object struct {
	Kind string          `json:"kind"`
	JSON json.RawMessage `json:"json"`
	// Place is the file and the line. It is "" for a Namespace that the manifests use, but do not declare.
	Place string `json:"place,omitempty"`
	// Unlabel has the labels that the change removes from a Namespace or a Gateway.
	Unlabel []string `json:"unlabel,omitempty"`
}

// Report is the output of `fleetgate plan`.
type Report struct {
	APIVersion string             `json:"apiVersion"`
	Kind       string             `json:"kind"`    // Plan
	Invalid    []Refusal          `json:"invalid"` // manifests that an API server would reject
	Notes      []string           `json:"notes,omitempty"`
	Log        *accesslog.Summary `json:"log,omitempty"`
	Clusters   []Result           `json:"clusters"`
}

// Result is what a Proposal would do.
type Result struct {
	Cluster     string           `json:"cluster"`
	Changes     List[Change]     `json:"changes"`
	Refused     List[Refusal]    `json:"refused"`
	Protection  List[Loss]       `json:"protection"`
	Routes      List[Contest]    `json:"routes"`
	Requests    List[Difference] `json:"requests"`
	Connections List[Closing]    `json:"connections"`
	Counts      Counts           `json:"counts"`
	Notes       []string         `json:"notes,omitempty"`
}

// MaxItems is the length of the longest List.
const MaxItems = 1000

// List holds the first findings of one kind.
type List[T any] struct {
	Total int `json:"total"`
	Items []T `json:"items,omitempty"`
}

// Add counts an item, and keeps it unless the list is full.
func (l *List[T]) Add(item T) {
	l.Total++
	if len(l.Items) < MaxItems {
		l.Items = append(l.Items, item)
	}
}

// Counts are numbers of requests: of the log if there is one, and else of the samples.
type Counts struct {
	Compared  int `json:"compared"`
	Different int `json:"different"`
	// Inferred counts those of Compared whose line has no host, so that it was inferred from the backend.
	Inferred int `json:"inferred,omitempty"`
	// Diverted counts those of Compared that get another route today than the one that the log names.
	Diverted int `json:"diverted,omitempty"`
	// Undecided counts the requests that were not compared, because their lines say too little.
	Undecided int `json:"undecided,omitempty"`
	// Unserved counts those that were not compared, because no Gateway has their host before or after the change.
	Unserved int `json:"unserved,omitempty"`
}

// Change is what happens to an object.
type Change struct {
	Action string `json:"action"` // create, change or delete
	Object string `json:"object"` // Kind namespace/name
}

// Refusal is an object, or a part of one, that would not be served as written.
type Refusal struct {
	Object  string `json:"object,omitempty"`
	Part    string `json:"part,omitempty"`
	Place   string `json:"place,omitempty"` // "" = it is not in the manifests
	Reason  string `json:"reason"`
	Message string `json:"message"`
	Code    string `json:"code,omitempty"` // as in api.Finding
}

// Request is a request or a connection. The query of one from a log is left out, since it may hold credentials.
type Request struct {
	Gateway string   `json:"gateway,omitempty"` // namespace/name
	Method  string   `json:"method,omitempty"`  // "" for a connection
	URL     string   `json:"url"`
	Header  []string `json:"header,omitempty"`
	Line    int      `json:"line,omitempty"` // in the log
}

// String formats a request for people.
func (r Request) String() string {
	text := strings.TrimSpace(r.Method + " " + r.URL)
	if len(r.Header) > 0 {
		text += " (" + strings.Join(r.Header, ", ") + ")"
	}
	return text
}

// Difference stands for the requests that have the same routes and answers before and after the change.
type Difference struct {
	Request Request `json:"request"` // the first of them
	Count   int     `json:"count"`
	Before  Answer  `json:"before"`
	After   Answer  `json:"after"`
	// Settings names what differs besides the outcomes, such as "response headers".
	Settings []string `json:"settings,omitempty"`
}

// Answer is what happens to a request. That of ingress-nginx has only a Text.
type Answer struct {
	Route    string                `json:"route,omitempty"` // Kind namespace/name, rule N, match N
	Text     string                `json:"text"`
	Outcomes []explain.Outcome     `json:"outcomes,omitempty"`
	Requires []explain.Requirement `json:"requires,omitempty"`
}

// Contest is a route that does not change, and that wins or loses requests against one of another namespace.
type Contest struct {
	Route   string  `json:"route"`
	Effect  string  `json:"effect"`            // Wins or Loses
	Against string  `json:"against,omitempty"` // "" = no route
	Request Request `json:"request"`
}

// The values of Contest.Effect.
const (
	Wins  = "wins"
	Loses = "loses"
)

// Loss is a check that requests pass today, and that is gone or may be weaker after the change.
type Loss struct {
	// Route answers after the change. For a loss without a Request, it is a Gateway, a ListenerSet or an EnvoyFleet.
	Route   string  `json:"route"`
	Lost    string  `json:"lost"`
	Request Request `json:"request"`
}

// Closing describes connections that would be drained and closed.
type Closing struct {
	Gateway string `json:"gateway"`
	Port    string `json:"port"`            // such as 443, or 443/udp
	Hosts   string `json:"hosts,omitempty"` // server names, "" = any
	Why     string `json:"why"`
}

// Findings are the names of the lists that can make the command fail.
var Findings = []string{"refused", "protection", "routes", "requests", "connections"}

// Has reports whether there is a finding of a kind. Of routes, only those that lose count.
func (r *Report) Has(finding string) bool {
	found := finding == "refused" && len(r.Invalid) > 0
	for _, c := range r.Clusters {
		losing := c.Routes.Total - len(c.Routes.Items)
		for _, contest := range c.Routes.Items {
			if contest.Effect == Loses {
				losing++
			}
		}
		found = found || map[string]int{"refused": c.Refused.Total, "protection": c.Protection.Total, "routes": losing,
			"requests": c.Requests.Total, "connections": c.Connections.Total}[finding] > 0
	}
	return found
}
