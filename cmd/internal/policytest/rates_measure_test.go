// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"errors"
	"net/http"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
)

// pageRecorder refuses all requests, and reports their paths with their queries.
type pageRecorder chan string

func (pages pageRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	pages <- r.URL.RequestURI()
	return nil, errors.ErrUnsupported
}

// pageOfRates returns the page of Envoy's admin interface that an agent reads for the console.
func pageOfRates() string {
	pages := make(pageRecorder, 1)
	traffic.NewRecentCounter(pages, "http://envoy").Answer(traffic.Query{})
	return <-pages
}
