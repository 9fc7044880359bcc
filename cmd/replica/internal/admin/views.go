package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/console"
	"github.com/fleetgate/fleetgate/xds"
)

// Views serves the api.View, the status of all objects and replicas, on the admin port and to other replicas.
type Views struct {
	// Compose returns this replica's own view and the view's revision. known is the revision that the client already
	// has. If that is still current, the returned view is nil.
	Compose func(q api.Query, known string) (view *api.View, revision string)
	// ChangeSignals returns two channels, of which at least one is closed when the view may have changed: served for
	// changes of the served configuration, and news for changes of statuses.
	ChangeSignals func() (served, news <-chan struct{})
	// GroupIfFollower returns the Raft group if another replica is the leader, and nil otherwise.
	GroupIfFollower func() Group
	Proxies         func() []xds.Report // the proxies that are connected to this replica
}

// ViewCall names the call between replicas that Views.Answer handles.
const ViewCall = "view"

const (
	// ViewPartTimeout limits how long the leader waits for another replica's part of a view.
	ViewPartTimeout = 3 * time.Second
	// leaderViewTimeout limits how long a follower waits for the leader's view. It exceeds ViewPartTimeout, so that the
	// leader can still respond after giving up on a replica. It is less than the five seconds that clients wait.
	leaderViewTimeout = ViewPartTimeout + time.Second
)

// viewRequest is a follower's request for the leader's view. The response consists of the view's revision, a newline,
// and the view. The view is omitted if its revision equals Known, the revision that the client already has.
type viewRequest struct {
	Query api.Query `json:"query"`
	Known string    `json:"known"`
	// Wait is how long the leader may wait for a newer view if the client already has the current view.
	Wait time.Duration `json:"wait,omitempty"`
}

// Answer handles a follower's viewRequest.
func (r Views) Answer(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var request viewRequest
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, fmt.Errorf("decoding a request for a view: %w", err)
	}
	answer, revision, err := r.encodeView(ctx, request)
	return append([]byte(revision+"\n"), answer...), err
}

// encodeView returns this replica's view as JSON, and its revision. The body is nil if the revision equals
// request.Known, and no newer revision appears within request.Wait.
func (r Views) encodeView(ctx context.Context, request viewRequest) (body []byte, revision string, err error) {
	ctx, cancel := context.WithTimeout(ctx, request.Wait)
	defer cancel()
	for {
		served, news := r.ChangeSignals()
		v, revision := r.Compose(request.Query, request.Known)
		if v != nil {
			body, err = json.Marshal(v)
			return body, revision, err
		}
		select {
		case <-served:
		case <-news:
		case <-ctx.Done():
			return nil, revision, nil
		}
		select {
		case <-time.After(50 * time.Millisecond): // changes often come in bursts
		case <-ctx.Done():
		}
	}
}

// Handler returns the handler of GET /v1/view.
func (r Views) Handler() Handler {
	return Handler{response: jsonBodyFormat[api.View](), serve: r.serve}
}

// serve responds with the leader's view, so that every replica shows the same view. If the leader does not answer, it
// responds with this replica's own view and a notice.
//
// A client that sends the ETag of its last view gets status 304 unless there is a newer view (RFC 9110, 13.1.2). The
// client can ask to wait for a newer view (RFC 7240, 4.3).
func (r Views) serve(c *endpointCall) error {
	q, err := api.ParseQuery(c.req.URL.RawQuery)
	if err != nil {
		return Errorf(http.StatusBadRequest, "%w", err)
	}
	request := viewRequest{q, c.req.Header.Get("If-None-Match"), preferredWait(c.req.Header)}
	var body []byte
	var revision string
	if g := r.GroupIfFollower(); g != nil {
		if body, revision, err = fetchLeaderView(c.req.Context(), g, request); err != nil {
			return respondWith(c, func(context.Context) (api.View, error) {
				v, _ := r.Compose(q, "")
				return fallbackView(*v, err, r.Proxies()), nil
			})
		}
	} else if body, revision, err = r.encodeView(c.req.Context(), request); err != nil {
		return err
	}
	c.w.Header().Set("ETag", revision)
	if len(body) == 0 {
		c.w.WriteHeader(http.StatusNotModified)
		return nil
	}
	writeJSON(c.w, body)
	return nil
}

// Read returns the same view that Handler serves.
func (r Views) Read(ctx context.Context, q api.Query) (v api.View, err error) {
	if g := r.GroupIfFollower(); g != nil {
		var body []byte
		if body, _, err = fetchLeaderView(ctx, g, viewRequest{Query: q}); err == nil {
			err = json.Unmarshal(body, &v)
			return v, err
		}
	}
	own, _ := r.Compose(q, "")
	if err != nil {
		return fallbackView(*own, err, r.Proxies()), nil
	}
	return *own, nil
}

// fallbackView adds a notice and this replica's own proxies to the view of a follower that could not reach the leader.
// Such a view is incomplete, because only the leader has the reports of all proxies and all replicas.
func fallbackView(v api.View, why error, own []xds.Report) api.View {
	v.Proxies = own
	v.Notice = fmt.Sprintf("the leader did not answer, so only the proxies of this replica are listed, and other "+
		"replicas are shown as unreachable: try again, or set --server to the leader's admin address (%v)",
		why)
	return v
}

// preferredWait returns how long the Prefer header asks to wait for a newer view, at most ten seconds.
func preferredWait(h http.Header) time.Duration {
	seconds, ok := strings.CutPrefix(h.Get("Prefer"), "wait=")
	n, err := strconv.Atoi(seconds)
	if !ok || err != nil {
		return 0
	}
	return time.Duration(min(max(n, 0), 10)) * time.Second
}

// fetchLeaderView requests the view from the leader. Its results have the same meaning as encodeView's.
func fetchLeaderView(ctx context.Context, g Group, v viewRequest) (body []byte, revision string, err error) {
	ctx, cancel := context.WithTimeout(ctx, v.Wait+leaderViewTimeout)
	defer cancel()
	request, err := json.Marshal(v)
	if err != nil {
		return nil, "", err
	}
	answer, err := g.CallLeader(ctx, ViewCall, request)
	if err != nil {
		return nil, "", err
	}
	first, body, ok := bytes.Cut(answer, []byte("\n"))
	if !ok {
		return nil, "", fmt.Errorf("unexpected answer from the leader: %.40q", answer)
	}
	if conditionWithoutSeverity.Match(body) {
		body = console.WithSeverities(body)
	}
	return body, string(first), nil
}

// conditionWithoutSeverity matches a JSON condition that has no severity, as sent by leaders of v0.4.0 and earlier.
// Testing for it first avoids decoding the views that need no severities added.
var conditionWithoutSeverity = regexp.MustCompile(`"observedGeneration":\d+}`)
