package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Overview is the response to GET /v1/overview. It summarizes the state of one member cluster or of all clusters. Its
// lists are truncated, so its size does not depend on the number of routes. Items with problems come first, and fields
// whose names begin with More count the omitted items.
type Overview struct {
	Index  uint64       `json:"index"`
	Time   time.Time    `json:"time"`
	Leader string       `json:"leader"`           // empty if there is no leader
	Notice string       `json:"notice,omitempty"` // why the answer may be incomplete or out of date
	Edge   *EdgeReplica `json:"edgeReplica,omitempty"`

	// The following counts cover all clusters, regardless of the query. See Totals.
	ClusterCount Count `json:"clusterCount"`
	Gateways     Count `json:"gateways"`
	Routes       Count `json:"routes"`
	Proxies      Count `json:"proxies"`
	Replicas     Count `json:"replicas"`

	Tally
	Findings     []Finding `json:"findings"`
	MoreFindings int       `json:"moreFindings,omitempty"`
	// Unchecked is the number of objects that have changed and have not been examined for findings yet.
	Unchecked    int              `json:"unchecked,omitempty"`
	Clusters     []ClusterSummary `json:"clusters"`
	MoreClusters int              `json:"moreClusters,omitempty"`
}

// Tally counts findings by severity.
type Tally struct {
	Errors   int `json:"errors"`
	Warnings int `json:"warnings"`
}

// Add counts one finding with the given severity.
func (t *Tally) Add(severity string) {
	if severity == SeverityError {
		t.Errors++
	} else {
		t.Warnings++
	}
}

// The severities of findings.
const (
	SeverityError   = "Error"   // requests fail, or changes do not take effect
	SeverityWarning = "Warning" // the problem is temporary or intended, or does not affect requests

	// These two severities apply only to status conditions, never to findings.
	severityNotice = "Notice" // worth knowing, but not a problem
	severityNone   = "None"
)

// Finding is something that needs attention.
type Finding struct {
	Severity string `json:"severity"`
	// Subject is a Kubernetes object, or a part of Fleetgate with the kind Group, Replica, Cluster or Proxy.
	Subject Ref    `json:"subject"`
	Reason  string `json:"reason"` // CamelCase
	Message string `json:"message"`
	// Graph names the Gateway or route whose graph shows the finding. It is nil if there is none.
	Graph     *Ref     `json:"graph,omitempty"`
	Hostnames []string `json:"hostnames,omitempty"` // the route's hostnames, truncated

	// Code identifies the problem more precisely than Reason does. Cause is the object that causes the problem. Both
	// may be empty, and below format level 10 they usually are.
	Code  string       `json:"code,omitempty"`
	Cause record.Cause `json:"cause,omitzero"`
}

// KindHostname is the kind of a finding's subject if that is a hostname. Such a subject has no namespace.
const KindHostname = "Hostname"

// String describes a finding about an object in one line.
func (f Finding) String() string {
	if f.Subject.Kind == KindHostname {
		return oneLine(fmt.Sprintf("hostname %s: %s: %s", f.Subject.Name, f.Reason, f.Message))
	}
	return oneLine(fmt.Sprintf("%s %s/%s: %s: %s", f.Subject.Kind, f.Subject.Namespace, f.Subject.Name, f.Reason,
		f.Message))
}

// ClusterSummary is a member cluster in an Overview.
type ClusterSummary struct {
	Name     string `json:"name"`
	State    string `json:"state"`              // a result of MemberCluster.State, or Unknown
	Drained  int    `json:"drained,omitempty"`  // drain percentage
	Severity string `json:"severity,omitempty"` // severity of State; empty if Synced
	Tally
	Proxies      Count            `json:"proxies"`
	Gateways     []GatewaySummary `json:"gateways"`
	MoreGateways int              `json:"moreGateways,omitempty"`
}

// GatewaySummary is a Gateway in an Overview. Its Tally counts the findings about the Gateway and about the objects
// that the Gateway serves.
type GatewaySummary struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Tally
	Routes  int   `json:"routes"`
	Proxies Count `json:"proxies"` // Good counts the up-to-date proxies
}

// OverviewQuery holds the parameters of GET /v1/overview.
type OverviewQuery struct {
	Cluster string // empty for all clusters
}

// ParseOverviewQuery parses an OverviewQuery. Its errors are meant for the client.
func ParseOverviewQuery(parameters string) (OverviewQuery, error) {
	v, err := url.ParseQuery(parameters)
	if err != nil {
		return OverviewQuery{}, fmt.Errorf("the parameters cannot be read: %w", err)
	}
	return OverviewQuery{Cluster: v.Get("cluster")}, nil
}

// State returns Synced if changes in the cluster take effect, and otherwise a one-word reason why they do not.
func (c MemberCluster) State() string {
	disconnected := false
	for _, r := range c.Replicas {
		disconnected = disconnected || r.Disconnected
	}
	switch {
	case !c.Configured:
		return "NotConfigured"
	case c.IsPaused():
		return "Paused"
	case disconnected:
		return "Disconnected"
	case !c.Synced || c.Incomplete:
		return "NotSynced"
	}
	return "Synced"
}

// StateSeverity returns the severity of the cluster's state, or "" if the cluster is Synced.
func (c MemberCluster) StateSeverity() string {
	if state := c.State(); state != "Synced" {
		return errorIf(state != "Paused")
	}
	return ""
}

// Findings returns the problems of the Raft group, member clusters, Gateways and proxies in the view. Summarize reports
// the same problems as plain text, whereas a Finding also identifies the affected object.
func (v View) Findings() []Finding {
	out := append(v.raftGroupFindings(), v.HostFindings...)
	out = append(out, v.ProviderFindings...)
	for _, c := range v.Clusters {
		out = append(out, v.clusterFindings(c)...)
	}
	for _, p := range v.otherProblems() {
		f := Finding{Severity: SeverityError, Subject: clusterRef(p.Cluster), Reason: "Problem",
			Message: p.Where() + ": " + p.Message}
		if same := v.sameFinding(p); same != nil {
			f.Reason, f.Subject, f.Code, f.Cause = same.Reason, same.Subject, same.Code, same.Cause
		} else {
			f.Message = p.Where() + ": " + v.namingReplicas(p).Message
		}
		out = append(out, f)
	}
	for _, h := range v.Held {
		out = append(out, Finding{Severity: SeverityWarning, Subject: clusterRef(h.Cluster), Reason: "DeletionsHeld",
			Message: fmt.Sprintf("%d objects were deleted, but are still served: %s", h.Count, h.Reason)})
	}
	for _, g := range v.Gateways {
		if v.IsConfigured(g.Cluster) {
			out = append(out, g.findings()...)
		}
	}
	out = append(out, v.unheardGateways()...)
	for _, p := range v.Proxies {
		if state, why := ProxyState(p); state != "Current" {
			cluster, namespace, name := record.SplitName(p.Fleet)
			out = append(out, Finding{Severity: errorIf(state == "Rejected"), Reason: state, Message: why,
				Subject: Ref{Cluster: cluster, Kind: "Proxy", Namespace: namespace, Name: p.Name()},
				Graph:   &Ref{Cluster: cluster, Kind: "Gateway", Namespace: namespace, Name: name}})
		}
	}
	crashes, _ := v.crashFindings()
	return append(out, crashes...)
}

func clusterRef(name string) Ref { return Ref{Cluster: name, Kind: "Cluster", Name: name} }

func errorIf(isError bool) string {
	if isError {
		return SeverityError
	}
	return SeverityWarning
}

func (v View) raftGroupFindings() (out []Finding) {
	add := func(grave bool, kind, name, reason, message string) {
		out = append(out, Finding{Severity: errorIf(grave), Subject: Ref{Kind: kind, Name: name}, Reason: reason,
			Message: message})
	}
	if v.Edge != nil {
		for _, message := range summarizeEdge(View{Edge: v.Edge}).Findings {
			add(true, "Replica", v.Knowledge.Replica, "EdgeReplica", message)
		}
		return out
	}
	if v.Leader == "" {
		add(true, "Group", "", "NoLeader", cmp.Or(v.Notice, "the group has no leader: changes are not accepted"))
	} else if v.Notice != "" {
		add(true, "Group", "", "LeaderSilent", v.Notice)
	}
	for _, r := range v.Replicas {
		if !r.Live && r.Trouble == "" && v.Knowledge.IsLeader { // Only the leader receives heartbeats.
			add(false, "Replica", r.ID, "Unreachable", "it does not answer"+inParentheses(since(r.LastHeard)))
		}
		if r.Trouble != "" {
			add(false, "Replica", r.ID, "Behind", r.Trouble)
		}
		if r.Drained {
			add(false, "Replica", r.ID, "Drained", "it is drained for maintenance, and gets no shards")
		}
	}
	return out
}

func (v View) clusterFindings(c MemberCluster) (out []Finding) {
	s, reason := summary{Status: Status{Knowledge: v.Knowledge}}, c.State()
	s.member(c)
	if reason == "Synced" {
		reason = "NeedsAttention"
	}
	if len(s.Findings) > 0 {
		out = append(out, Finding{Severity: cmp.Or(c.StateSeverity(), SeverityWarning), Subject: clusterRef(c.Name),
			Reason: reason, Message: strings.Join(s.Findings, "\n")})
	}
	if c.Drain != nil {
		out = append(out, Finding{Severity: errorIf(false), Subject: clusterRef(c.Name), Reason: "ClusterDrained",
			Message: "it is " + c.Drain.String() + ": other clusters take requests to its Services"})
	}
	if r := c.Rollout; r != nil && r.State != RolloutQueued {
		out = append(out, Finding{Severity: errorIf(r.State == "Stopped"), Subject: clusterRef(c.Name),
			Reason: "Rollout" + r.State, Message: r.String()})
	}
	return out
}

func (g Gateway) findings() (out []Finding) {
	ref := Ref{Cluster: g.Cluster, Kind: "Gateway", Namespace: g.Namespace, Name: g.Name}
	add := func(c Condition, prefix string) {
		out = append(out, Finding{Severity: g.severity(c), Subject: ref, Graph: &ref, Code: c.Code, Cause: c.Cause,
			Reason: cmp.Or(c.Reason, "Unknown"), Message: prefix + cmp.Or(c.Message, "it has no status yet")})
	}
	for _, c := range g.problems() {
		add(c, "")
	}
	for _, l := range g.Listeners {
		if bad := FirstBad(l.Conditions); bad != nil && (bad.Reason != "Pending" || g.Programmed == "True") {
			add(*bad, "listener "+l.Name+": ")
		}
	}
	return out
}

// SearchResult is the response to GET /v1/search.
type SearchResult struct {
	Hits []Hit `json:"hits"` // best matches first; among equal matches, hits with a finding first
	More int   `json:"more,omitempty"`
}

// Hit is a route or a Gateway that a search found.
type Hit struct {
	Ref
	Hostname string `json:"hostname"` // the best-matching hostname; empty means any host
	// Match is the kind of match: Exact, Wildcard (Hostname covers the search text), Partial, Name (the object's name
	// matches) or AnyHost.
	Match    string   `json:"match"`
	Gateways []string `json:"gateways,omitempty"` // the route's Gateways, as namespace/name
	Finding  *Finding `json:"finding,omitempty"`
}

// SearchQuery holds the parameters of GET /v1/search.
type SearchQuery struct {
	Text string // a hostname or a part of one, in lower case; * stands for any characters
}

// ParseSearchQuery parses a SearchQuery. If the search text is a URL, only its host is used. Its errors are meant for
// the client.
func ParseSearchQuery(parameters string) (SearchQuery, error) {
	const maxDNSNameLength = 253 // maximum length of a DNS name
	v, err := url.ParseQuery(parameters)
	if err != nil {
		return SearchQuery{}, fmt.Errorf("the parameters cannot be read: %w", err)
	}
	text := strings.ToLower(strings.TrimSpace(v.Get("q")))
	if _, rest, ok := strings.Cut(text, "://"); ok {
		text = rest
	}
	text = strings.TrimSuffix(text[:strings.IndexAny(text+"/", "/:?#")], ".")
	if text == "" || len(text) > maxDNSNameLength {
		return SearchQuery{}, errors.New("want a hostname or a part of one, of at most 253 characters")
	}
	return SearchQuery{Text: text}, nil
}
