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

// Views answers requests for the view, on the admin port and from other replicas.
type Views struct {
	// Compose returns this replica's own view and its revision. The view is nil if the revision equals known.
	Compose func(q api.Query, known string) (view *api.View, revision string)
	// Changes returns channels, of which one is closed when the view may have changed.
	Changes func() (served, news <-chan struct{})
	// Following returns the group if another replica leads it, else nil.
	Following func() Group
	Proxies   func() []xds.Report // those that are connected to this replica
}

// ViewCall is the name of the call between replicas that Views.Answer answers.
const ViewCall = "view"

const (
	// PartTimeout limits the leader's wait for the part of a view that another replica has.
	PartTimeout = 3 * time.Second
	// leaderTimeout lets the leader answer without such a part. It is less than the five seconds that clients wait.
	leaderTimeout = PartTimeout + time.Second
)

// viewRequest is a follower's request for the leader's view. The answer consists of the view's revision, a newline, and
// the view, which is omitted if the client already has this revision.
type viewRequest struct {
	Query api.Query `json:"query"`
	Known string    `json:"known"`
	// how long the leader may wait for a newer view if the client has the current one
	Wait time.Duration `json:"wait,omitempty"`
}

// Answer answers a follower.
func (r Views) Answer(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var request viewRequest
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, fmt.Errorf("decoding a request for a view: %w", err)
	}
	answer, revision, err := r.encodeView(ctx, request)
	return append([]byte(revision+"\n"), answer...), err
}

// encodeView returns a view as JSON. It returns nil if the client already has this revision, and no newer one appears
// within request.Wait.
func (r Views) encodeView(ctx context.Context, request viewRequest) (body []byte, revision string, err error) {
	ctx, cancel := context.WithTimeout(ctx, request.Wait)
	defer cancel()
	for {
		served, news := r.Changes()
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
func (r Views) Handler() Handler { return Handler{answer: jsonOf[api.View](), serve: r.serve} }

// serve answers with the leader's view, so that every replica shows the same. If the leader does not answer, the
// response is this replica's own view, with a notice. A client that sends the ETag of its last view gets a view only if
// there is a newer one, else the status 304 (RFC 9110, 13.1.2). It can ask to wait for a newer one (RFC 7240, 4.3).
func (r Views) serve(c *call) error {
	q, err := api.ParseQuery(c.req.URL.RawQuery)
	if err != nil {
		return Errorf(http.StatusBadRequest, "%w", err)
	}
	request := viewRequest{q, c.req.Header.Get("If-None-Match"), waitOf(c.req.Header)}
	var body []byte
	var revision string
	if g := r.Following(); g != nil {
		if body, revision, err = askLeader(c.req.Context(), g, request); err != nil {
			return respondWith(c, func(context.Context) (api.View, error) {
				v, _ := r.Compose(q, "")
				return withoutLeader(*v, err, r.Proxies()), nil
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

// Read returns the view that Handler answers with.
func (r Views) Read(ctx context.Context, q api.Query) (v api.View, err error) {
	if g := r.Following(); g != nil {
		var body []byte
		if body, _, err = askLeader(ctx, g, viewRequest{Query: q}); err == nil {
			err = json.Unmarshal(body, &v)
			return v, err
		}
	}
	own, _ := r.Compose(q, "")
	if err != nil {
		return withoutLeader(*own, err, r.Proxies()), nil
	}
	return *own, nil
}

// withoutLeader adapts the view of a follower that could not get the leader's. Only the leader has the reports of all
// proxies and all replicas.
func withoutLeader(v api.View, why error, own []xds.Report) api.View {
	v.Proxies = own
	v.Notice = fmt.Sprintf("the leader did not answer, so only the proxies of this replica are listed, and other "+
		"replicas are shown as unreachable: try again, or set --server to the leader's admin address (%v)",
		why)
	return v
}

// waitOf returns how long a client wants to wait for a newer view, at most ten seconds.
func waitOf(h http.Header) time.Duration {
	seconds, ok := strings.CutPrefix(h.Get("Prefer"), "wait=")
	n, err := strconv.Atoi(seconds)
	if !ok || err != nil {
		return 0
	}
	return time.Duration(min(max(n, 0), 10)) * time.Second
}

// askLeader returns the leader's view as encodeView does.
func askLeader(ctx context.Context, g Group, v viewRequest) (body []byte, revision string, err error) {
	ctx, cancel := context.WithTimeout(ctx, v.Wait+leaderTimeout)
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
	if ungraded.Match(body) {
		body = console.WithSeverities(body)
	}
	return body, string(first), nil
}

// ungraded finds a condition in JSON that has no severity, as leaders of v0.4.0 and earlier send it. The search saves
// decoding the views of other leaders.
var ungraded = regexp.MustCompile(`"observedGeneration":\d+}`)
