package admin

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
)

// LogLevel is the level of a replica's log, which operators can change while it runs. It implements slog.Leveler.
type LogLevel struct {
	configured slog.Level
	current    slog.LevelVar

	mu         sync.Mutex
	resetAt    time.Time   // when the configured level is restored; zero means at the next restart
	resetTimer *time.Timer // nil if no reset is scheduled
}

// NewLogLevel returns a LogLevel that begins at the configured level.
func NewLogLevel(configured slog.Level) *LogLevel {
	l := &LogLevel{configured: configured}
	l.current.Set(configured)
	return l
}

// Level implements slog.Leveler.
func (l *LogLevel) Level() slog.Level { return l.current.Level() }

// LogLevelCall names the call between replicas that LogLevel.Apply handles.
const LogLevelCall = "log-level"

// Apply applies a request to this replica, and returns the resulting level. It changes nothing for a dry run or a
// request without a level.
func (l *LogLevel) Apply(ctx context.Context, q api.LogLevelRequest) (api.LogLevel, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case q.Level == "" || group.IsDryRun(ctx):
	case q.Level == api.ConfiguredLevel:
		l.set(l.configured, 0)
	default:
		var level slog.Level
		if err := level.UnmarshalText([]byte(q.Level)); err != nil {
			return api.LogLevel{}, err
		}
		l.set(level, time.Duration(q.Seconds)*time.Second)
	}
	return api.LogLevel{Level: strings.ToLower(l.Level().String()), Configured: strings.ToLower(l.configured.String()),
		Until: l.resetAt}, nil
}

// set changes the log level for the given duration, or until a restart if the duration is 0. The caller holds mu.
func (l *LogLevel) set(level slog.Level, d time.Duration) {
	if l.resetTimer != nil {
		l.resetTimer.Stop()
	}
	l.current.Set(level)
	l.resetAt, l.resetTimer = (time.Time{}), nil
	if d == 0 {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(d, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		// Skip the reset if a later call of set has replaced this timer, but was too late to stop it.
		if l.resetTimer == timer {
			l.set(l.configured, 0)
		}
	})
	l.resetAt, l.resetTimer = time.Now().Add(d).UTC().Truncate(time.Second), timer
}

// LogLevels reads and changes the log levels of a group's replicas. It works without a leader. A replica that has no
// group, such as an edge replica, handles only its own level.
type LogLevels struct {
	Local      *LogLevel
	Pod        string // the name of this replica
	Membership Membership
	Replicas   func() []string // the IDs of the group's replicas
}

// List returns the level of each replica.
func (l LogLevels) List(ctx context.Context) ([]api.LogLevel, error) {
	return l.sendToReplicas(ctx, api.LogLevelRequest{})
}

// Set changes the level of one replica or of all replicas, and returns their levels. It fails only if no replica was
// changed.
func (l LogLevels) Set(ctx context.Context, q api.LogLevelRequest) ([]api.LogLevel, error) {
	if err := q.Validate(); err != nil {
		return nil, Errorf(http.StatusBadRequest, "%w", err)
	}
	levels, err := l.sendToReplicas(ctx, q)
	if err == nil && !slices.ContainsFunc(levels, func(l api.LogLevel) bool { return l.Error == "" }) {
		return nil, Errorf(http.StatusBadGateway, "replica %s: %s", levels[0].Replica, levels[0].Error)
	}
	return levels, err
}

// sendToReplicas sends a request to the replica q.Replica, or to all replicas if that is empty. If the error is nil,
// there is at least one result.
func (l LogLevels) sendToReplicas(ctx context.Context, q api.LogLevelRequest) ([]api.LogLevel, error) {
	ids, apply := []string{l.Pod}, func(ctx context.Context, _ string) (api.LogLevel, error) {
		return l.Local.Apply(ctx, q)
	}
	if g, err := l.Membership(); err == nil {
		ids, apply = l.Replicas(), func(ctx context.Context, id string) (api.LogLevel, error) {
			return roundTripJSON[api.LogLevel](q, func(body []byte) ([]byte, error) {
				return g.Call(ctx, id, LogLevelCall, body)
			})
		}
	}
	if q.Replica != "" {
		ids = slices.DeleteFunc(ids, func(id string) bool { return id != q.Replica })
	}
	if len(ids) == 0 {
		return nil, Errorf(http.StatusConflict, "there is no replica %q: see fleetgate replica list", q.Replica)
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	out := make([]api.LogLevel, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() {
			var err error
			if out[i], err = apply(ctx, id); err != nil {
				out[i].Error = fmt.Sprintf("it is down, or runs an earlier release (%v)", err)
			}
			out[i].Replica = id
		})
	}
	wg.Wait()
	return out, nil
}
