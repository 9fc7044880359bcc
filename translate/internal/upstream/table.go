// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/translate/format"
)

// table says how a cluster notices a dead pod, and what it retries. The first row that matches a cluster counts.
var table = []row{
	// role, path, protocol: connect timeout, signs of a dead pod, the signs if the cluster hashes, retries
	{Route, Direct, all, Row{Patient, Silence, 0, Unsent}},
	{Mirror, Direct, all, Row{Hasty, Silence, 0, Never}},
	{Pool, Direct, all, Row{OnePacketLost, 0, 0, Unsent}},

	{Picker, Direct, all, Row{Patient, Refusals | Call, Refusals | Call, Never}},
	{Processor, Direct, all, Row{Patient, Silence, 0, Check}},
	{Server, Direct, all, Row{Patient, 0, 0, Check}},
	{WatchedServer, Direct, all, Row{Patient, Silence, 0, Check}},
	{Forward, Direct, all, Row{Patient, Silence, 0, CheckAnywhere}},
	{GlobalFirewall, Direct, all, Row{Patient, Probe, Probe, CheckAnywhere}},
	{RateLimiter, Direct, all, Row{Patient, Errors, Errors, Never}},

	// With several backends, the share of an ejected backend could go to a backend that rejects everything.
	{Stream, Direct, TCP, Row{Patient, Refusals, Probe, Connections}},
	{SharedStream, Direct, TCP, Row{Patient, 0, 0, Connections}},
	{all, Direct, UDP, Row{Patient, 0, 0, Never}},

	// If a whole member cluster fails, its API server reports nothing, so proxies must find out for themselves.
	{Mirror, Import, Pending, Row{Hasty, Refusals, Refusals, Never}},
	{all, Import, Pending, Row{Distant, Refusals, Refusals, ByRoute}},
	{Pool, Import, HTTP2, Row{Distant, Refusals | Probe, Probe, OtherClusters}},
	{Pool, Import, all, Row{Distant, Refusals, Probe, OtherClusters}},
	{all, Import, HTTP2, Row{Distant, Refusals | Probe, Probe, ByRoute}},
	{all, Import, all, Row{Distant, Refusals | UnsentAnswers, Probe | UnsentAnswers, ByRoute}},
	{all, EastWest, all, Row{Distant, Refusals, Refusals, ByRoute}},
}

// all matches every role or protocol.
const all = -1

type row struct {
	role     Role
	path     Path
	protocol Protocol
	Row
}

// Row is what the table says about one kind of cluster.
type Row struct {
	Connect time.Duration // records store it, so an import uses the row with the protocol Pending
	Signs   Sign
	// Hashed replaces Signs if the cluster uses consistent hashing, or imports WebSockets. Envoy counts timeouts and
	// closed WebSockets as failures, and an ejection would move the clients that hash to the endpoint, or undo a drain.
	Hashed Sign
	Retry  Retry
}

// The connect timeouts.
const (
	Patient       = 5 * time.Second
	OnePacketLost = 1500 * time.Millisecond // a picker keeps choosing the pods of a lost node
	Hasty         = time.Second             // a mirror must not make the client wait
	Distant       = 750 * time.Millisecond  // two round trips (TCP and TLS 1.3) between distant regions
)

// Sign is a set of the signs by which Envoy knows that a pod is dead. translate/envoy/health.go implements them.
type Sign int

// These are the signs. The record of an import stores the signs of its row with the protocol Pending, and assembly can
// add only the last two signs.
const (
	Silence       Sign = 1 << iota // no connection or request has succeeded for 5 s
	Refusals                       // two connections or requests in a row have failed without a response
	Errors                         // five calls in a row have failed
	Call                           // two gRPC calls that Envoy sends every second have got no answer
	Probe                          // two connections that Envoy opens every 2 s have failed
	UnsentAnswers                  // an east-west Gateway has twice reached no pod; HTTP/2 would count gRPC errors too
)

// Retry says what Envoy sends again, and where. translate/envoy/retry.go implements the values.
type Retry int

// The retries. With the first three, the cluster has no retry policy.
const (
	Never         Retry = iota
	ByRoute             // what the route says: see envoy.FailOver, and for an east-west Gateway envoy.RetryConnections
	Connections         // a refused connection, to any pod: the listener does that, see envoy.RetryConnections
	Unsent              // a request that no pod has received, twice, to another pod in any zone
	Unanswered          // a GET without a response, once, to another pod
	Check               // any call without a response, twice, to another pod
	CheckAnywhere       // the same, but at once and in any zone
	OtherClusters       // a request that no pod has received, three times, to other member clusters
)

// Row returns the table row of a cluster, without the features that its format level lacks.
func (c *Cluster) Row() Row {
	out := table[slices.IndexFunc(table, func(r row) bool {
		return (r.role == all || r.role == c.Role) && r.path == c.Path && (r.protocol == all || r.protocol == c.Protocol)
	})].Row
	if !c.Allows(format.DefaultEjection) {
		out.Signs &^= Silence
	}
	if c.Role == Stream && (c.OwnEjection || !c.Allows(format.UnsentRetries)) {
		out.Signs, out.Hashed = 0, 0
	}
	switch {
	case (out.Retry == Check || out.Retry == CheckAnywhere) && !c.Allows(format.AskingAgain):
		out.Retry = Never
	case out.Retry == CheckAnywhere && !c.Allows(format.UnsentRetries):
		out.Retry = Check
	case out.Retry == Unsent && !c.Allows(format.UnsentRetries):
		out.Retry = Unanswered
	}
	return out
}

// Allows reports whether the cluster may have what a format level introduced.
func (c *Cluster) Allows(level int) bool { return c.Level == 0 || c.Level >= level }

// Signs returns the signs of a row that the cluster's settings do not replace.
func (c *Cluster) Signs(r Row) Sign {
	if c.Hashes() || c.WebSockets {
		return r.Hashed
	}
	if c.Settings.Check != nil {
		r.Signs &^= Silence | Probe
	}
	if c.Settings.Outliers != nil {
		r.Signs &^= Silence
	}
	return r.Signs
}

// Hashes reports whether Envoy chooses endpoints by consistent hashing. The key is among the cluster's HTTP options,
// which a stream has only for a gRPC health check.
func (c *Cluster) Hashes() bool {
	return c.Settings.Hash != nil && (c.Protocol.IsHTTP() || c.Settings.Check.GetGrpcHealthCheck() != nil)
}
