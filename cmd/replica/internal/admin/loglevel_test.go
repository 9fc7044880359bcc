package admin

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
)

func TestLogLevelFallsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLogLevel(slog.LevelWarn)
		for _, step := range []struct {
			set  api.LogLevelRequest
			wait time.Duration
			want slog.Level
		}{
			{api.LogLevelRequest{Level: "debug", Seconds: 60}, 59 * time.Second, slog.LevelDebug},
			{api.LogLevelRequest{}, 2 * time.Second, slog.LevelWarn}, // asking changes nothing
			{api.LogLevelRequest{Level: "debug", Seconds: 60}, time.Second, slog.LevelDebug},
			{api.LogLevelRequest{Level: "info"}, time.Hour, slog.LevelInfo}, // the earlier duration no longer counts
			{api.LogLevelRequest{Level: api.ConfiguredLevel}, 0, slog.LevelWarn},
		} {
			_, err := l.Apply(t.Context(), step.set)
			<-time.After(step.wait) // of the bubble's clock
			if err != nil || l.Level() != step.want {
				t.Errorf("%v after %+v: %v (%v), want %v", step.wait, step.set, l.Level(), err, step.want)
			}
		}
	})
}

// peers is a group in which only the replicas with a level answer.
type peers struct {
	Group
	levels map[string]*LogLevel
}

func (p peers) Call(ctx context.Context, id, _ string, body []byte) ([]byte, error) {
	if p.levels[id] == nil {
		return nil, group.ErrNotReached
	}
	return ForPeers(p.levels[id].Apply)(ctx, "a", body)
}

func TestLogLevelsOfAGroup(t *testing.T) {
	g := peers{levels: map[string]*LogLevel{"a": NewLogLevel(slog.LevelInfo), "b": NewLogLevel(slog.LevelInfo)}}
	all := LogLevels{Membership: func() (Group, error) { return g, nil },
		Replicas: func() []string { return []string{"a", "b", "down"} }}
	for _, c := range []struct {
		q      api.LogLevelRequest
		status int // of the error
		want   string
	}{
		{api.LogLevelRequest{Level: "debug", Replica: "b"}, 0, "INFO DEBUG"},
		{api.LogLevelRequest{Level: "warn"}, 0, "WARN WARN"},
		{api.LogLevelRequest{Level: "debug", Replica: "down"}, http.StatusBadGateway, "WARN WARN"},
		{api.LogLevelRequest{Level: "debug", Replica: "c"}, http.StatusConflict, "WARN WARN"},
		{api.LogLevelRequest{Level: "loud"}, http.StatusBadRequest, "WARN WARN"},
		{api.LogLevelRequest{Level: "debug", Seconds: 1 << 62}, http.StatusBadRequest, "WARN WARN"},
	} {
		_, err := all.Set(t.Context(), c.q)
		if (err != nil) != (c.status != 0) || err != nil && httpStatusOf(err) != c.status {
			t.Errorf("%+v: %v, want the status %d", c.q, err, c.status)
		}
		if got := fmt.Sprint(g.levels["a"].Level(), g.levels["b"].Level()); got != c.want {
			t.Errorf("%+v: the levels are %s, want %s", c.q, got, c.want)
		}
	}
	l, err := all.List(t.Context())
	if err != nil || l[0].Level != "warn" || l[0].Configured != "info" || l[2].Error == "" {
		t.Errorf("the list is %+v: %v", l, err)
	}
}
