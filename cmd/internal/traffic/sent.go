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

// Totals holds the counters that show how far the drain of a member cluster has come.
type Totals struct {
	// Sent has the imported Services with endpoints both in that member cluster and in another, by Envoy cluster.
	Sent map[string]Sent `json:"sent,omitempty"`
	// Served counts the responses to clients, and their TCP and UDP sessions. It leaves out the statuses 4xx, which
	// probes and scanners get if they ask for an address instead of a hostname.
	Served uint64 `json:"served,omitempty"`
}

// Add adds the counters of another Envoy.
func (t *Totals) Add(other Totals) {
	t.Served += other.Served
	for name, s := range other.Sent {
		if t.Sent == nil {
			t.Sent = map[string]Sent{}
		}
		t.Sent[name] = Sent{t.Sent[name].Requests + s.Requests, t.Sent[name].Arrived + s.Arrived}
	}
}

// Sent counts the requests to an imported Service. Envoy counts them for each endpoint, and forgets those of an
// endpoint that is gone.
type Sent struct {
	Requests uint64 `json:"requests"`
	Arrived  uint64 `json:"arrived"` // those that went to the drained cluster
}

// servedStats is the filter for Envoy that selects the counters of Totals.Served.
const servedStats = `^http\.HTTPS?_\d+\.downstream_rq_[1235]xx$|^tcp\.stream\.downstream_cx_total$|` +
	`^udp\.datagrams\.downstream_sess_total$`

// readServed returns Totals.Served of an Envoy.
func readServed(ctx context.Context, client *http.Client, admin string) (served uint64, err error) {
	page := admin + "/stats?usedonly&type=Counters&filter=" + url.QueryEscape(servedStats)
	err = readLines(ctx, client, page, func(line string) error {
		_, text, _ := strings.Cut(line, ": ")
		n, err := strconv.ParseUint(text, 10, 64)
		served += n
		return err
	})
	return served, err
}

// importedEndpoint is what Envoy's page /clusters says about an endpoint of a ServiceImport.
type importedEndpoint struct {
	region   string // its member cluster
	requests uint64
}

// readSent returns what an Envoy has sent to a member cluster. The lines of the page have the form
// CLUSTER::ADDRESS::FIELD::VALUE, where the address may contain "::" too.
func readSent(ctx context.Context, client *http.Client, admin, member string) (map[string]Sent, error) {
	imports := map[string]map[string]importedEndpoint{} // by Envoy cluster and address
	page := admin + "/clusters?filter=" + url.QueryEscape(strings.Join(kinds.Names(kinds.Imported), "|"))
	err := readLines(ctx, client, page, func(line string) (err error) {
		cluster, rest, _ := strings.Cut(line, "::")
		if !kinds.Named(backendOf(cluster).kind).Is(kinds.Imported) {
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
	out := map[string]Sent{}
	for cluster, endpoints := range imports {
		if sent := sentTo(member, endpoints); sent.Requests > 0 {
			out[cluster] = sent
		}
	}
	return out, err
}

// sentTo returns the requests to one Service, or nothing unless a member cluster shares that with another.
func sentTo(member string, endpoints map[string]importedEndpoint) (out Sent) {
	there := 0
	for _, e := range endpoints {
		out.Requests += e.requests
		if e.region == member {
			out.Arrived += e.requests
			there++
		}
	}
	if there == 0 || there == len(endpoints) {
		return Sent{}
	}
	return out
}
