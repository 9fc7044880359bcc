// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"context"
	"net/http"
	"strconv"
	"strings"
)

// Sent counts the requests of an Envoy to the imported Services that have endpoints both in one member cluster and in
// another. Envoy counts them for each endpoint, and forgets those of an endpoint that is gone.
type Sent struct {
	Requests uint64 `json:"requests"`
	Arrived  uint64 `json:"arrived"` // those that went to that member cluster
}

// Add adds the requests of another Envoy, or of another Service.
func (s *Sent) Add(other Sent) {
	s.Requests, s.Arrived = s.Requests+other.Requests, s.Arrived+other.Arrived
}

// importedEndpoint is what Envoy's page /clusters says about an endpoint of a ServiceImport.
type importedEndpoint struct {
	region   string // its member cluster
	requests uint64
}

// readSent returns what an Envoy has sent to a member cluster. The lines of the page have the form
// CLUSTER::ADDRESS::FIELD::VALUE, where the address may contain "::" too.
func readSent(ctx context.Context, client *http.Client, admin, member string) (Sent, error) {
	imports := map[string]map[string]importedEndpoint{} // by Envoy cluster and address
	err := readLines(ctx, client, admin+"/clusters?filter=ServiceImport", func(line string) (err error) {
		cluster, rest, _ := strings.Cut(line, "::")
		if backendOf(cluster).kind != "ServiceImport" {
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
	var out Sent
	for _, endpoints := range imports {
		out.Add(sentTo(member, endpoints))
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
