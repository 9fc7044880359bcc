// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"maps"
	"slices"
)

// The tables in this file list the Envoy Gateway policy fields that only tune buffers, windows and connections. Such a
// field is not converted, and its entry says how Fleetgate behaves instead. The numbers come from package
// translate/envoy.

var sharedTuningNotes = map[string]string{
	"connection.bufferLimit": "a connection buffers 32 KiB, and then reads no more until the other side has caught " +
		"up. That limits the size of no body, but one above 1 MiB is not retried",
	"connection.socketBufferLimit":  "sockets have the kernel's buffers",
	"http2.initialStreamWindowSize": "the window of a stream is 256 KiB, so it carries at most that in a round trip",
	"http2.onInvalidMessage":        "an invalid message closes its connection",
	"http2.connectionKeepalive":     "TCP keepalive finds dead peers, and no pings are sent",
}

var clientTuningNotes = map[string]string{
	"http2.initialConnectionWindowSize":                   "the window of a connection is 1 MiB",
	"http2.maxConcurrentStreams":                          "a client may have 1,024 requests on a connection",
	"connection.maxAcceptPerSocketEvent":                  "Envoy's default applies",
	"connection.connectionLimit.closeDelay":               "connections above the limit are closed at once",
	"connection.connectionLimit.maxRequestsPerConnection": "a connection serves any number of requests",
	"tls.session": "Envoy's defaults say whether sessions are resumed",
}

var backendTuningNotes = map[string]string{
	"http2.initialConnectionWindowSize":       "the window of a connection is 24 MiB",
	"http2.maxConcurrentStreams":              "the backend and Envoy's default limit the requests on a connection",
	"connection.preconnect":                   "a connection is opened when a request needs it",
	"circuitBreaker.maxRequestsPerConnection": "a connection serves any number of requests",
	"timeout.http.maxConnectionDuration":      "a connection stays open until it is idle",
	"healthCheck.active.initialJitter":        "checks begin at once, and their interval varies by a tenth",
	"healthCheck.passive.interval":            "an ejection can end each tenth of its length",
	"loadBalancer.consistentHash.tableSize":   "the table has 16,381 entries",
}

// reportTuningDifferences reports how Fleetgate behaves instead of each tuning field that the policy sets. It takes the
// descriptions from sharedTuningNotes and from the given table, which is specific to the policy's kind.
func (f field) reportTuningDifferences(notesForKind map[string]string) {
	for _, table := range []map[string]string{sharedTuningNotes, notesForKind} {
		for _, path := range slices.Sorted(maps.Keys(table)) {
			f.at(path).markTuningDifferent(table[path])
		}
	}
}

// markTuningDifferent reports that the field behaves differently in Fleetgate, unless the field has already been
// converted or reported.
func (f field) markTuningDifferent(how string) {
	if !f.hasVerdict[f.path] {
		f.markDifferent(how)
	}
}
