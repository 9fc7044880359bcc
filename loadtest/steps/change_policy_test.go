// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/probe"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// laggingGateway enforces a changed audience at once, except on its first connection.
type laggingGateway struct {
	mu            sync.Mutex
	first         string // the client's address
	now, oldKnows string // the audiences
	behind        int    // the number of requests that the first connection sends before it gets a change
}

// lag is how long each request on the first connection takes while that connection lacks a change.
const lag = 20 * time.Millisecond

func (g *laggingGateway) set(_ context.Context, _ load.Route, audience string) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.now, g.behind = audience, 2
	return nil
}

func (g *laggingGateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.first == "" {
		g.first = r.RemoteAddr
	}
	enforced := g.now
	if r.RemoteAddr == g.first {
		if g.behind > 0 {
			g.behind--
			time.Sleep(lag)
		} else {
			g.oldKnows = g.now
		}
		enforced = g.oldKnows
	}
	if enforced != audience {
		w.WriteHeader(http.StatusForbidden)
	}
}

// measurePolicy makes three changes for a new connection, calls between, and makes two for an old connection.
func measurePolicy(t *testing.T, between func(*httptest.Server)) *result.Run {
	t.Helper()
	g := &laggingGateway{now: audience, oldKnows: audience}
	server := httptest.NewServer(g)
	defer server.Close()
	subject := &study.Subject{Name: "a", Address: server.Listener.Addr().String(),
		Usage: func(context.Context) (map[study.Role]study.Usage, error) { return nil, nil }}
	step := stepFunc(func(ctx context.Context, b *study.Bench) error {
		p := policySwitch{bench: b, route: load.Route{Host: "a.example"}, every: time.Millisecond, set: g.set}
		old, err := holdConnection(ctx, subject, nil, p.route)
		if err != nil {
			return err
		}
		defer old.close()
		user := probe.New(subject.Address, nil)
		defer user.Close()
		if err := p.measureNew(ctx, user, 3); err != nil {
			return err
		}
		between(server)
		return p.measureOld(ctx, old, 2)
	})
	run, err := study.Run(t.Context(), study.Study{Needs: study.Gateway, Steps: []study.Planned{{Step: step}}},
		study.Options{Subjects: []*study.Subject{subject}})
	if err != nil {
		t.Fatal(err)
	}
	return run
}

func TestAChangedPolicyIsTimedOnAnOldConnection(t *testing.T) {
	run := measurePolicy(t, func(*httptest.Server) {})
	if len(run.Series) != 2 || len(run.Series[0].Values) != 3 || len(run.Notes) > 0 {
		t.Fatalf("%+v, with the notes %q", run.Series, run.Notes)
	}
	old := run.Series[1]
	if old.Metric != "policy-enforced-old" || len(old.Values) != 2 || min(old.Values[0], old.Values[1]) < lag.Seconds() {
		t.Errorf("the old connection lags by over %v, but its series is %+v", lag, old)
	}
}

func TestAClosedOldConnectionIsNoted(t *testing.T) {
	if run := measurePolicy(t, (*httptest.Server).CloseClientConnections); len(run.Notes) != 1 {
		t.Errorf("the notes are %q", run.Notes)
	}
}
