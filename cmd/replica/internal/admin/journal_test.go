package admin

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/format"
)

// alone is a group of one store, whose leader can be taken away.
type alone struct {
	Group
	*testing.T
	db         *store.Store
	do         func(store.Command)
	file       string
	leaderless atomic.Bool
}

func newAlone(t *testing.T, level int) *alone {
	g := &alone{T: t, file: filepath.Join(t.TempDir(), "actions.json")}
	g.db, g.do = newStore(t)
	g.do(store.Command{Level: &store.LevelCommand{Level: level}})
	return g
}

func (g *alone) AskCommitIndex(context.Context) (uint64, error) {
	if g.leaderless.Load() {
		return 0, group.ErrNoLeader
	}
	return g.db.Applied(), nil
}

func (g *alone) Propose(_ context.Context, c store.Command) (store.Result, error) {
	g.do(c)
	return store.Result{Index: g.db.Applied()}, nil
}

// start starts the admin port of a process, which ends with stop.
func (g *alone) start(users Authorizer) (s *Server, stop func()) {
	ctx, cancel := context.WithCancel(g.Context())
	j := OpenJournal(g.file, g.db, func() (Group, error) { return g, nil }, quiet)
	go func() { _ = j.Run(ctx) }()
	drain := func(ctx context.Context, q api.DrainRequest) (None, error) {
		if q.Replica == "" {
			return None{}, Errorf(http.StatusConflict, "no such replica")
		}
		return None{}, ctx.Err()
	}
	s = NewServer(users, quiet)
	s.Open([]Endpoint{
		{Route: "POST /v1/replicas/drain", Handler: Mutation(drain, DescribeReplicaDrain)},
		{Route: "POST /v1/fleets", Handler: Mutation(succeeds[api.FleetRequest], DescribeFleetChange)},
		{Route: "POST /v1/clusters/register", Handler: Mutation(succeeds[api.RegisterRequest], DescribeRegistration)},
		{Route: "POST /v1/restore", Handler: Upload(func(context.Context, io.Reader) error { return nil },
			RestoreAction, func() {})},
	}, j)
	return s, func() { cancel(); synctest.Wait() }
}

func succeeds[Q any](context.Context, Q) (None, error) { return None{}, nil }

// has checks the actions in the history, newest first.
func (g *alone) has(want ...string) {
	g.Helper()
	found, _, err := Inspector{Store: g.db}.History(g.Context(), api.HistoryQuery{Actions: true})
	var got []string
	for _, c := range found {
		got = append(got, fmt.Sprintf("%s: %s %s %s", c.By, c.Operation, c.Name, c.Differences))
	}
	if err != nil || !slices.Equal(got, want) {
		g.Errorf("the history has %q (%v), want %q", got, err, want)
	}
}

const drainA = `{"replica": "a", "drained": true}`

func TestActionsAreRecordedWithTheirUser(t *testing.T) {
	const shared = "operator-system:serviceaccount:fleetgate-system:fleetgate-cli"
	for name, c := range map[string]struct {
		users               Authorizer
		token, stated, want string
	}{
		"a token beats a stated name": {cluster{}, "operator-ann", "eve", "ann"},
		"a shared ServiceAccount":     {cluster{}, shared, "J%C3%BCrgen", "Jürgen (as fleetgate-cli)"},
		"no authentication":           {nil, "", "ben", "ben"},
		"a long name":                 {nil, "", "x" + strings.Repeat("ü", 99), "x" + strings.Repeat("ü", 31)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newAlone(t, format.Newest)
				s, _ := g.start(c.users)
				ask(t.Context(), s, "POST /v1/replicas/drain", drainA, "Authorization", "Bearer "+c.token,
					api.UserHeader, c.stated)
				g.has(c.want + ": replicas/drain a [drained]")
			})
		})
	}
}

func TestOnlyActionsThatHappenAreRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newAlone(t, format.Newest)
		s, _ := g.start(cluster{})
		for _, c := range []struct {
			route, body, token string
			want               int
		}{
			{"POST /v1/replicas/drain", "{}", "operator-ann", 409},
			{"POST /v1/replicas/drain", drainA, "viewer", 403},
			{"POST /v1/replicas/drain", drainA, "operator-", 503}, // who cannot be named must not act
			{"POST /v1/clusters/register", `{"cluster": "east", "dryRun": true}`, "operator-ann", 204},
		} {
			if w := ask(t.Context(), s, c.route, c.body, "Authorization", "Bearer "+c.token); w.Code != c.want {
				t.Errorf("%+v: %d %s", c, w.Code, w.Body)
			}
		}
		g.has()
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		ask(gone, s, "POST /v1/replicas/drain", drainA, "Authorization", "Bearer operator-ann")
		synctest.Wait()
		g.has("ann: replicas/drain a [drained]") // although its client did not wait
	})
}

func TestRequestsOfDevAreNoActions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newAlone(t, format.Newest)
		s, _ := g.start(nil)
		for _, user := range []string{"", "ann"} {
			ask(t.Context(), s, "POST /v1/fleets", `{"name": "dev/shop/web", "proxies": ["p"]}`, api.UserHeader, user)
		}
		g.has("ann: fleets shop/web [set its proxies: p]")
	})
}

func TestActionsWaitForALeaderAcrossARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newAlone(t, format.Newest)
		g.leaderless.Store(true)
		s, stop := g.start(nil)
		for _, user := range []string{"ann", "ben"} {
			if w := ask(t.Context(), s, "POST /v1/replicas/drain", drainA, api.UserHeader, user); w.Code != 204 {
				t.Errorf("without a leader: %d %s", w.Code, w.Body)
			}
		}
		stop()
		g.start(nil)
		synctest.Wait()
		g.has()
		g.leaderless.Store(false)
		<-time.After(time.Minute) // of the bubble's clock
		g.has("ben: replicas/drain a [drained]", "ann: replicas/drain a [drained]")
	})
}

func TestRestoreIsRecordedAfterTheRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newAlone(t, format.Newest)
		s, stop := g.start(nil)
		ask(t.Context(), s, "POST /v1/restore", "", api.UserHeader, "ann")
		synctest.Wait()
		g.has() // this state is about to be replaced
		stop()
		g.start(nil)
		synctest.Wait()
		g.has("ann: restore  [restored a backup]")
	})
}

func TestActionsAreNotStoredBelowTheirLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newAlone(t, format.OperatorActions-1)
		s, _ := g.start(nil)
		if w := ask(t.Context(), s, "POST /v1/replicas/drain", drainA, api.UserHeader, "ann"); w.Code != 204 {
			t.Errorf("%d %s", w.Code, w.Body)
		}
		g.do(store.Command{Level: &store.LevelCommand{Level: format.OperatorActions}})
		ask(t.Context(), s, "POST /v1/replicas/drain", drainA, api.UserHeader, "ben")
		g.has("ben: replicas/drain a [drained]")
	})
}
