// Package plan implements the client side of `fleetgate plan`, which previews the effects of applying manifests. It
// turns the manifests into a Proposal for a replica, and prints the Results that the replica returns. Package planner
// computes the Results on the replica.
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
	MaxObjects = 50_000   // applied and deleted objects together
	MaxBytes   = 64 << 20 // size of the JSON encoding
)

// Proposal is a proposed change to one member cluster. It is the first JSON value in the body of POST /v1/plan. If
// Replay is set, the rest of the body is a sequence of accesslog.Entry values: the requests to compare.
type Proposal struct {
	Cluster string      `json:"cluster"`
	Objects []Object    `json:"objects,omitempty"`
	Deleted []event.Ref `json:"deleted,omitempty"`
	Replay  bool        `json:"replay,omitempty"`
	Gateway string      `json:"gateway,omitempty"` // namespace/name of the Gateway for the log's requests; "" means any
}

// Object is a valid object from a manifest, with defaults applied.
type Object struct {
	Kind string          `json:"kind"`
	JSON json.RawMessage `json:"json"`
	// Place is the FILE:LINE of the object's declaration. It is "" for a Namespace that the manifests use, but do not
	// declare.
	Place string `json:"place,omitempty"`
	// Unlabel lists the labels that the change removes from a Namespace or a Gateway.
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

// Result describes the effects that a Proposal would have.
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

// MaxItems is the most items that a List keeps.
const MaxItems = 1000

// List holds the first MaxItems findings of one kind, and counts all of them.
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

// Counts holds totals of the requests that a plan examines. The requests come from the access log if one is replayed,
// and are otherwise generated samples.
type Counts struct {
	Compared  int `json:"compared"`
	Different int `json:"different"`
	// Inferred counts the compared requests whose log line has no host, so that the host was inferred from the backend.
	Inferred int `json:"inferred,omitempty"`
	// Diverted counts the compared requests for which the current configuration, without the change, chooses a
	// different route than the one in their log line.
	Diverted int `json:"diverted,omitempty"`
	// Undecided counts the requests that were not compared, because their log lines lack needed information.
	Undecided int `json:"undecided,omitempty"`
	// Unserved counts the requests that were not compared, because no Gateway serves their host, either before or after
	// the change.
	Unserved int `json:"unserved,omitempty"`
}

// Change describes the creation, change or deletion of one object.
type Change struct {
	Action string `json:"action"` // create, change or delete
	Object string `json:"object"` // Kind namespace/name
}

// Refusal is an object, or a part of one, that would not be served as written.
type Refusal struct {
	Object  string `json:"object,omitempty"`
	Part    string `json:"part,omitempty"`
	Place   string `json:"place,omitempty"` // FILE:LINE of the declaration; "" if the object is not in the manifests
	Reason  string `json:"reason"`
	Message string `json:"message"`
	Code    string `json:"code,omitempty"` // as in api.Finding
}

// Request describes an HTTP request or a connection. For a request from a log, the query is omitted, because it may
// hold credentials.
type Request struct {
	Gateway string   `json:"gateway,omitempty"` // namespace/name
	Method  string   `json:"method,omitempty"`  // "" for a connection
	URL     string   `json:"url"`
	Header  []string `json:"header,omitempty"`
	Line    int      `json:"line,omitempty"` // line number in the log
}

// String formats a request for display.
func (r Request) String() string {
	text := strings.TrimSpace(r.Method + " " + r.URL)
	if len(r.Header) > 0 {
		text += " (" + strings.Join(r.Header, ", ") + ")"
	}
	return text
}

// Difference is a group of requests that the change causes to be handled differently. All requests in the group have
// the same Before and the same After.
type Difference struct {
	Request Request `json:"request"` // the first request of the group
	Count   int     `json:"count"`
	Before  Answer  `json:"before"`
	After   Answer  `json:"after"`
	// Settings names what differs between Before and After besides their Outcomes, such as "response headers".
	Settings []string `json:"settings,omitempty"`
}

// Answer describes how a request is handled. An Answer that describes the behavior of ingress-nginx has only Text.
type Answer struct {
	Route    string                `json:"route,omitempty"` // Kind namespace/name, rule N, match N
	Text     string                `json:"text"`
	Outcomes []explain.Outcome     `json:"outcomes,omitempty"`
	Requires []explain.Requirement `json:"requires,omitempty"`
}

// Contest describes a route that the change does not modify, but whose traffic it affects: the route would win requests
// from a route in another namespace, or lose requests to one.
type Contest struct {
	Route   string  `json:"route"`
	Effect  string  `json:"effect"`            // Wins or Loses
	Against string  `json:"against,omitempty"` // the competing route; "" if there is none
	Request Request `json:"request"`
}

// The values of Contest.Effect.
const (
	Wins  = "wins"
	Loses = "loses"
)

// Loss describes an access check that requests must pass today, and that the change removes or may weaken.
type Loss struct {
	// Route is the route that serves Request after the change. If the Loss has no Request, Route instead names the
	// affected Gateway, ListenerSet or EnvoyFleet.
	Route   string  `json:"route"`
	Lost    string  `json:"lost"`
	Request Request `json:"request"`
}

// Closing describes connections that would be drained and closed.
type Closing struct {
	Gateway string `json:"gateway"`
	Port    string `json:"port"`            // such as 443, or 443/udp
	Hosts   string `json:"hosts,omitempty"` // server names; "" means any
	Why     string `json:"why"`
}

// FindingKinds names the lists of a Result that can make the command fail.
var FindingKinds = []string{"refused", "protection", "routes", "requests", "connections"}

// Has reports whether the report has a finding of the given kind. For "routes", only routes that lose requests count.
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
