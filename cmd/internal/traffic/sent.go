// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/translate/kinds"
)

// Totals holds the counters that show the progress of a member cluster's drain.
type Totals struct {
	// Sent counts the requests to each imported Service, keyed by the name of its Envoy cluster. It covers only
	// Services that have endpoints both in the drained member cluster and in another member cluster.
	Sent map[string]SentCount `json:"sent,omitempty"`
	// Served is the number of HTTP responses, TCP connections and UDP sessions that Envoy has served. It excludes 4xx
	// responses, which probes and scanners get when they request an IP address instead of a hostname.
	Served uint64 `json:"served,omitempty"`
	// Responses is the number of all HTTP responses, and Errors is the number of those with a 5xx status.
	Responses uint64 `json:"responses,omitempty"`
	Errors    uint64 `json:"errors,omitempty"`
}

// Add adds the counters of another Envoy.
func (t *Totals) Add(other Totals) {
	t.Served, t.Responses, t.Errors = t.Served+other.Served, t.Responses+other.Responses, t.Errors+other.Errors
	for name, s := range other.Sent {
		if t.Sent == nil {
			t.Sent = map[string]SentCount{}
		}
		t.Sent[name] = SentCount{t.Sent[name].Requests + s.Requests, t.Sent[name].Arrived + s.Arrived}
	}
}

// SentCount counts the requests that an Envoy has sent to an imported Service. The numbers can decrease, because Envoy
// counts requests per endpoint, and drops an endpoint's count when the endpoint is removed.
type SentCount struct {
	Requests uint64 `json:"requests"`
	Arrived  uint64 `json:"arrived"` // the requests that went to the drained cluster
}

// servedStatsFilter is the Envoy stats filter that selects the counters for readServedTotals.
const servedStatsFilter = `^http\.HTTPS?_\d+\.downstream_rq_[1-5]xx$|^tcp\.stream\.downstream_cx_total$|` +
	`^udp\.datagrams\.downstream_sess_total$`

// readServedTotals returns the Totals of an Envoy, except for Sent.
func readServedTotals(ctx context.Context, client *http.Client, admin string) (out Totals, err error) {
	page := admin + "/stats?usedonly&type=Counters&filter=" + url.QueryEscape(servedStatsFilter)
	err = fetchLines(ctx, client, page, func(line string) error {
		name, text, _ := strings.Cut(line, ": ")
		n, err := strconv.ParseUint(text, 10, 64)
		if !strings.HasSuffix(name, "4xx") {
			out.Served += n
		}
		if strings.HasSuffix(name, "xx") {
			out.Responses += n
		}
		if strings.HasSuffix(name, "5xx") {
			out.Errors += n
		}
		return err
	})
	return out, err
}

// importedEndpoint holds the data from Envoy's /clusters page about one endpoint of a ServiceImport.
type importedEndpoint struct {
	memberCluster string // the endpoint's member cluster, which Envoy shows as its region
	requests      uint64
}

// readSentCounts returns Totals.Sent of an Envoy, for the drain of the given member cluster. It parses Envoy's
// /clusters page, whose lines have the form CLUSTER::ADDRESS::FIELD::VALUE. An IPv6 address may also contain "::".
func readSentCounts(ctx context.Context, client *http.Client, admin, member string) (map[string]SentCount, error) {
	imports := map[string]map[string]importedEndpoint{} // by Envoy cluster and address
	page := admin + "/clusters?filter=" + url.QueryEscape(strings.Join(kinds.Names(kinds.Imported), "|"))
	err := fetchLines(ctx, client, page, func(line string) (err error) {
		cluster, rest, _ := strings.Cut(line, "::")
		if !kinds.Named(parseBackend(cluster).kind).Is(kinds.Imported) {
			return nil
		}
		if imports[cluster] == nil {
			imports[cluster] = map[string]importedEndpoint{}
		}
		if address, region, ok := strings.Cut(rest, "::region::"); ok {
			imports[cluster][address] = importedEndpoint{region, imports[cluster][address].requests}
		} else if address, number, ok := strings.Cut(rest, "::rq_total::"); ok {
			e := imports[cluster][address]
			e.requests, err = strconv.ParseUint(number, 10, 64)
			imports[cluster][address] = e
		}
		return err
	})
	out := map[string]SentCount{}
	for cluster, endpoints := range imports {
		if sent := countSentTo(member, endpoints); sent.Requests > 0 {
			out[cluster] = sent
		}
	}
	return out, err
}

// countSentTo sums the requests to the endpoints of one imported Service, in total and in the given member cluster. It
// returns zero unless the Service has endpoints both in that cluster and in another one.
func countSentTo(member string, endpoints map[string]importedEndpoint) (out SentCount) {
	there := 0
	for _, e := range endpoints {
		out.Requests += e.requests
		if e.memberCluster == member {
			out.Arrived += e.requests
			there++
		}
	}
	if there == 0 || there == len(endpoints) {
		return SentCount{}
	}
	return out
}
