package replica

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// viewRequest is a follower's request for the leader's view. The answer consists of the view's revision, a newline, and
// the view, which is omitted if the client already has this revision.
type viewRequest struct {
	Query api.Query `json:"query"`
	Known string    `json:"known"`
	// how long the leader may wait for a newer view if the client has the current one
	Wait time.Duration `json:"wait,omitempty"`
}

func (r *replica) answerView(ctx context.Context, body []byte) ([]byte, error) {
	var request viewRequest
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, fmt.Errorf("decoding a request for a view: %w", err)
	}
	answer, revision, err := r.encodeView(ctx, request)
	return append([]byte(revision+"\n"), answer...), err
}

// encodeView returns a view as JSON. It returns nil if the client already has this revision, and no newer one appears
// within request.Wait.
func (r *replica) encodeView(ctx context.Context, request viewRequest) (body []byte, revision string, err error) {
	ctx, cancel := context.WithTimeout(ctx, request.Wait)
	defer cancel()
	for {
		served, news := r.pipe.NextStep(), r.news.Wait()
		v, revision := r.view(request.Query, request.Known)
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

// serveView answers with the leader's view, so that every replica shows the same. If the leader does not answer, the
// response is this replica's own view, with a notice. A client that sends the ETag of its last view gets a view only if
// there is a newer one, else the status 304 (RFC 9110, 13.1.2). It can ask to wait for a newer one (RFC 7240, 4.3).
func (r *replica) serveView(w http.ResponseWriter, req *http.Request) {
	q, err := api.ParseQuery(req.URL.RawQuery)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	request := viewRequest{q, req.Header.Get("If-None-Match"), waitOf(req.Header)}
	var body []byte
	var revision string
	if r.joined() && !r.group.IsLeader() && r.leaderID() != "" {
		if body, revision, err = r.askLeader(req.Context(), request); err != nil {
			v, _ := r.view(q, "")
			respond(w, withoutLeader(*v, err, r.xds.Proxies()))
			return
		}
	} else if body, revision, err = r.encodeView(req.Context(), request); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("ETag", revision)
	if len(body) == 0 {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(body)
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
func (r *replica) askLeader(ctx context.Context, v viewRequest) (body []byte, revision string, err error) {
	ctx, cancel := context.WithTimeout(ctx, v.Wait+2*time.Second)
	defer cancel()
	request, err := json.Marshal(v)
	if err != nil {
		return nil, "", err
	}
	answer, err := r.group.CallLeader(ctx, "view", request)
	if err != nil {
		return nil, "", err
	}
	first, body, ok := bytes.Cut(answer, []byte("\n"))
	if !ok {
		return nil, "", fmt.Errorf("unexpected answer from the leader: %.40q", answer)
	}
	return body, string(first), nil
}
