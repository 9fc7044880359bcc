// Package client queries the admin ports of replicas. All replicas give the same answer, so a client tries them in
// order until one answers.
package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// ErrNotReached means that no replica answered.
var ErrNotReached = errors.New("no replica could be reached")

// Client queries the replicas of a group.
type Client struct {
	Servers []string // admin addresses, host:port or URLs, in the order in which they are tried
	// Authenticate returns a transport that verifies replicas and authenticates the user; nil = plain HTTP, which
	// replicas accept from the same machine. It is called once.
	Authenticate func(context.Context) (http.RoundTripper, error)

	// Wait is how long a replica may wait for a change before it answers that the last view is still current.
	Wait time.Duration
	// Timeout limits the wait for one replica's answer to a query, so that a replica that hangs does not block the
	// others; 0 = DefaultTimeout.
	Timeout time.Duration
	// Retries is how many times a query is retried at an address that times out or closes the connection. This helps if
	// the address balances across the replicas. A change is never retried.
	Retries int
	// User is the name of the person who asks for changes. Replicas record it where no token names a person.
	User string

	http *http.Client // created on first use
	last answer       // to the last request for a view; replicas send a view again only if it has changed
}

type answer struct {
	url, etag string
	view      api.View
}

// baseURL returns the URL of an address with or without scheme.
func (c *Client) baseURL(server string) string {
	switch {
	case strings.Contains(server, "://"):
		return strings.TrimRight(server, "/")
	case c.Authenticate != nil:
		return "https://" + server
	}
	return "http://" + server
}

// connect returns the HTTP client for the admin port. It never follows a redirect, which could lead the user's token to
// another server.
func (c *Client) connect(ctx context.Context) (*http.Client, error) {
	if c.http != nil {
		return c.http, nil
	}
	h := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	if c.Authenticate != nil {
		var err error
		if h.Transport, err = c.Authenticate(ctx); err != nil {
			return nil, err
		}
	}
	c.http = h
	return h, nil
}

// DefaultTimeout is the Timeout of a client that sets none.
const DefaultTimeout = 5 * time.Second

// View queries one replica after another. It returns the first view that comes from the leader, else the best one of
// any replica. Callers must not modify it.
func (c *Client) View(ctx context.Context, q api.Query) (api.View, error) {
	var best *api.View
	var errs []error
	for _, server := range c.Servers {
		v, err := c.viewOf(ctx, server, q)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if v.Leader != "" && v.Notice == "" {
			return v, nil
		}
		if best == nil || best.Leader == "" {
			best = &v
		}
	}
	if best != nil {
		return *best, nil
	}
	return api.View{}, unanswered(errs)
}

func (c *Client) viewOf(ctx context.Context, server string, q api.Query) (api.View, error) {
	got := answer{url: c.baseURL(server) + "/v1/view?" + q.Encode()}
	header := http.Header{}
	if c.last.url == got.url && c.last.etag != "" {
		header.Set("If-None-Match", c.last.etag)
		header.Set("Prefer", fmt.Sprintf("wait=%d", int(c.Wait.Seconds())))
	}
	resp, body, err := c.get(ctx, got.url, header, c.Wait)
	if errors.As(err, new(Refusal)) {
		return api.View{}, fmt.Errorf("%s: %w", server, err) // the next server may accept it
	}
	if err != nil {
		return api.View{}, err
	}
	if resp.StatusCode == http.StatusNotModified {
		return c.last.view, nil
	}
	if err := json.Unmarshal(body, &got.view); err != nil {
		return got.view, fmt.Errorf("answer of %s: %w; is it a fleetgate replica's admin port?", server, err)
	}
	if got.view.APIVersion != api.Version {
		return got.view, fmt.Errorf("%s uses API version %q, and this binary %q; use the binary of the replica", server,
			got.view.APIVersion, api.Version)
	}
	got.view.FillRows()
	got.etag = resp.Header.Get("ETag")
	c.last = got
	return got.view, nil
}

// Get reads a page of one replica's admin port. Any status but 2xx is an error that contains the response.
func (c *Client) Get(ctx context.Context, server, page string) ([]byte, error) {
	_, body, err := c.get(ctx, c.baseURL(server)+page, nil, 0)
	return body, err
}

// get is like do for a GET, which a replica may hold open for up to wait. It applies Timeout and Retries.
func (c *Client) get(ctx context.Context, url string, header http.Header, wait time.Duration) (resp *http.Response,
	body []byte, err error) {
	timeout := cmp.Or(c.Timeout, DefaultTimeout)
	for try := 0; ; try++ {
		// Authenticate makes several requests to an API server, which must not count against the replica's timeout.
		limited, cancel := context.WithTimeout(ctx, 2*timeout)
		_, err = c.connect(limited)
		cancel()
		repeats := errors.Is(err, context.DeadlineExceeded)
		if err == nil {
			limited, cancel = context.WithTimeout(ctx, timeout+wait)
			resp, body, err = c.do(limited, http.MethodGet, url, header, nil)
			cancel()
			repeats = resp == nil
		}
		if try >= c.Retries || !repeats || ctx.Err() != nil {
			return resp, body, err
		}
	}
}

// Read reads a page in JSON from the first replica that answers.
func (c *Client) Read(ctx context.Context, page string, into any) error {
	var errs []error
	for _, server := range c.Servers {
		body, err := c.Get(ctx, server, page)
		if err == nil {
			err = json.Unmarshal(body, into)
		}
		if err == nil || errors.As(err, new(Refusal)) {
			return err
		}
		errs = append(errs, err)
	}
	return unanswered(errs)
}

// unanswered joins the errors of all replicas. The result wraps ErrNotReached unless one was reached, and has failed.
func unanswered(errs []error) error {
	if err := errors.Join(errs...); errors.As(err, new(failure)) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrNotReached, errors.Join(errs...))
}

// failure is the error of a replica that was reached, but has failed to answer a valid request.
type failure struct{ error }

// Refusal is the error of a replica that rejects a request. The other replicas would reject it, too.
type Refusal struct{ error }

// Is reports whether the reason of the refusal is target.
func (r Refusal) Is(target error) bool { return errors.Is(r.error, target) }

// ErrUnknownCommand is the reason of a Refusal for a path that the replica does not have.
var ErrUnknownCommand = errors.New("the replica seems to run an earlier release, which lacks this command")

// ErrNoLeader means that replicas answered, but none could have a change committed.
var ErrNoLeader = errors.New("no leader")

// changeTime limits the wait for the outcome of a change. Replicas give up after a minute at the latest.
const changeTime = 75 * time.Second

// Change posts a request as JSON to one replica after another until one accepts or rejects it, and returns the
// response. The error wraps ErrNotReached if none answered, and ErrNoLeader if one has no leader.
func (c *Client) Change(ctx context.Context, page string, request any) ([]byte, error) {
	send, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	var errs []error
	answered, leaderless := false, false
	for _, server := range c.Servers {
		resp, body, err := c.post(ctx, server, page, send)
		if err == nil {
			return body, nil
		}
		if errors.As(err, new(Refusal)) || errors.Is(err, errOutcomeUnknown) {
			return nil, err
		}
		errs, answered = append(errs, err), answered || resp != nil
		leaderless = leaderless || resp != nil && resp.StatusCode == http.StatusServiceUnavailable
	}
	switch {
	case !answered:
		return nil, fmt.Errorf("%w: %w", ErrNotReached, errors.Join(errs...))
	case leaderless:
		return nil, fmt.Errorf("%w: %w", ErrNoLeader, errors.Join(errs...))
	}
	return nil, errors.Join(errs...)
}

var errOutcomeUnknown = errors.New("the change may still take effect: see fleetgate status")

// post sends a change to one replica, but only if that answers at all. A replica that hangs would carry the change out
// whenever it wakes.
func (c *Client) post(ctx context.Context, server, page string, send []byte) (*http.Response, []byte, error) {
	if resp, _, err := c.get(ctx, c.baseURL(server)+"/livez", nil, 0); resp == nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTime)
	defer cancel()
	resp, body, err := c.do(ctx, http.MethodPost, c.baseURL(server)+page, c.changeHeader("application/json"), send)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%w; %w", err, errOutcomeUnknown)
	}
	return resp, body, err
}

// changeHeader returns the header of a POST.
func (c *Client) changeHeader(contentType string) http.Header {
	header := http.Header{"Content-Type": {contentType}}
	if c.User != "" {
		header.Set(api.UserHeader, url.PathEscape(c.User))
	}
	return header
}

// do sends a request and reads the response. Any status but 2xx and 304 is an error that contains the response.
func (c *Client) do(ctx context.Context, method, url string, header http.Header, send []byte) (*http.Response, []byte,
	error) {
	client, err := c.connect(ctx)
	if err != nil {
		return nil, nil, err
	}
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(send))
	if err != nil {
		return nil, nil, fmt.Errorf("asking %s: %w", url, err)
	}
	maps.Copy(req.Header, header)
	resp, err := client.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 256<<20))
	if err != nil {
		return nil, nil, fmt.Errorf("reading the answer of %s: %w", url, err)
	}
	if resp.StatusCode/100 != 2 && resp.StatusCode != http.StatusNotModified {
		return resp, body, statusError(url, resp, body)
	}
	return resp, body, nil
}

// statusError describes a response whose status is not a success. A Refusal is the reason alone.
func statusError(url string, resp *http.Response, body []byte) error {
	why := strings.TrimSpace(string(body))
	if why == "404 page not found" { // net/http's text for a route that does not exist
		return Refusal{ErrUnknownCommand}
	}
	if resp.StatusCode/100 == 4 {
		return Refusal{errors.New(cmp.Or(why, resp.Status))}
	}
	err := fmt.Errorf("%s answered %s: %s", url, resp.Status, why)
	if resp.StatusCode == http.StatusInternalServerError {
		return failure{err}
	}
	return err
}
