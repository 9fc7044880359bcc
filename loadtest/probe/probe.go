// SPDX-License-Identifier: Apache-2.0

// Package probe sends HTTP requests to a Gateway, to find out when a change takes effect, or at a steady rate during
// some other event. It sends requests on schedule whether or not earlier ones have been answered (an open loop), and
// measures latency from the scheduled time. A Gateway that stalls therefore cannot hide the stall by receiving fewer
// requests.
package probe

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"time"

	vegeta "github.com/tsenart/vegeta/v12/lib"
)

// Client sends requests to one Gateway.
type Client struct {
	Header http.Header // of the requests of Status

	url  string
	http *http.Client
}

// Answer is the result of one request.
type Answer struct {
	Host    string
	Due     time.Time // when the request was scheduled
	End     time.Time // when the response was complete
	Code    int       // 0 = no response, see Error
	Error   string
	Headers http.Header
}

// Took returns the latency, measured from the scheduled time.
func (a Answer) Took() time.Duration { return a.End.Sub(a.Due) }

// timeout is how long a request may take before it counts as unanswered.
const timeout = 10 * time.Second

// New returns a client for HOST:PORT. dial may be nil.
func New(address string, dial func(ctx context.Context, network, address string) (net.Conn, error)) *Client {
	transport := &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 100}
	return &Client{url: "http://" + address + "/", http: &http.Client{
		Transport: transport, Timeout: timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Close ends the client's connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Status sends one request to a host, and returns the status of the response.
func (c *Client) Status(ctx context.Context, host string) (int, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.url, http.NoBody)
	if err != nil {
		return 0, err
	}
	req.Host = host
	maps.Copy(req.Header, c.Header)
	resp, err := c.http.Do(req)
	if err != nil {
		return 0, err
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode, errors.Join(err, resp.Body.Close())
}

// Probe sends one request per interval to the host that next returns. It passes each answer to handle, one at a time,
// until handle returns false or ctx is cancelled. It returns when all requests that were sent are answered.
//
// next is called from several goroutines.
func (c *Client) Probe(ctx context.Context, every time.Duration, next func() (host string), handle func(Answer) bool) {
	attacker := vegeta.NewAttacker(vegeta.Client(c.http), vegeta.Workers(1), vegeta.MaxBody(0))
	defer context.AfterFunc(ctx, func() { attacker.Stop() })()
	target := func(t *vegeta.Target) error {
		host := next()
		// The fragment is not sent. It identifies the host of a result.
		*t = vegeta.Target{Method: http.MethodGet, URL: c.url + "#" + host, Header: http.Header{"Host": {host}}}
		return nil
	}
	began := time.Now()
	for r := range attacker.Attack(target, vegeta.Rate{Freq: 1, Per: every}, 0, "") {
		_, host, _ := strings.Cut(r.URL, "#")
		a := Answer{Host: host, Due: began.Add(time.Duration(r.Seq+1) * every), End: r.End(), Code: int(r.Code),
			Headers: r.Headers}
		if r.Code == 0 {
			a.Error = r.Error
		}
		if !handle(a) {
			attacker.Stop()
		}
	}
}
