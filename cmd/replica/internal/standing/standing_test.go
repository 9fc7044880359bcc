package standing

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/xds"
)

// source is a replica that can catch up from a certain time on.
type source struct {
	others  group.Outlook
	applied uint64
	current time.Time
}

func (s source) Report(context.Context, time.Duration) error { return nil }
func (s source) Others(context.Context) group.Outlook        { return s.others }
func (s source) IsUnfit() bool                               { return false }
func (s source) Applied() uint64                             { return s.applied }

func (s source) Confirmed() (uint64, time.Time) {
	if time.Now().Before(s.current) {
		return 0, time.Time{}
	}
	return s.applied, time.Now()
}

func (s source) CatchUp(context.Context) error {
	if time.Now().Before(s.current) {
		return errors.New("no leader")
	}
	return nil
}

func TestCheck(t *testing.T) {
	const never = time.Hour
	for _, c := range []struct {
		name           string
		others         group.Outlook
		applied        uint64
		current        time.Duration
		patience, took time.Duration
	}{
		{"a current replica serves at once", group.Outlook{Led: true}, 5, 0, 0, 0},
		{"so does one whose peers are stopped", group.Outlook{}, 5, never, 0, 0},
		{"an election is awaited", group.Outlook{Electing: true}, 5, time.Second, 0, time.Second},
		{"but not for ever", group.Outlook{Electing: true, Applied: 5}, 5, never, 0, startingProxyWaitLimit},
		{"others have a leader", group.Outlook{Led: true}, 5, never, redirectDurationIfBehind, startingProxyWaitLimit},
		{"others may have a leader", group.Outlook{Hidden: true}, 5, never, redirectDurationIfUnsure, 0},
		{"another disk is newer", group.Outlook{Applied: 6}, 5, never, redirectDurationIfUnsure, 0},
		{"an empty replica keeps nobody", group.Outlook{}, 0, never, redirectDurationIfEmpty, startingProxyWaitLimit},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			m := &Monitor{Source: source{c.others, c.applied, began.Add(c.current)}}
			got := m.Check(t.Context()).Referral
			if got.Patience != c.patience || (got.Reason == "") != (c.patience == 0) || time.Since(began) != c.took {
				t.Errorf("%s: %+v after %v", c.name, got, time.Since(began))
			}
		})
	}
}

func TestProxiesLookForReplicasThatSeemStoppedOnlyAfterAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		m := &Monitor{Source: source{group.Outlook{Absent: true}, 5, began.Add(time.Hour)},
			Log: slog.New(slog.DiscardHandler)}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		m.Run(ctx, func(r xds.Referral) {
			if r.Reason != "" {
				cancel()
			}
		})
		if took := time.Since(began); took < absentPeersTimeout || took > absentPeersTimeout+2*time.Second ||
			m.Health().Referral.Patience != 0 {
			t.Errorf("%+v after %v", m.Health(), took)
		}
	})
}

// outside is a replica that joins the group at a certain time.
type outside struct{ source }

func (o outside) CatchUp(ctx context.Context) error {
	if o.source.CatchUp(ctx) != nil {
		return errNotInGroup
	}
	return nil
}

func TestAStartingProxyWaitsForAJoinOnlyIfItKnowsNoOtherReplica(t *testing.T) {
	for sole, wait := range map[bool]time.Duration{false: 0, true: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			m := &Monitor{Sole: sole, Source: outside{source{group.Outlook{Led: true}, 5, began.Add(time.Second)}}}
			if got := m.Check(t.Context()).Referral; (got.Reason == "") != sole || time.Since(began) != wait {
				t.Errorf("sole %t: %+v after %v", sole, got, time.Since(began))
			}
		})
	}
}

// busy is a replica whose store gets one entry a second, in time.
type busy struct{ source }

func (b busy) Applied() uint64                { return 100 + uint64(time.Since(b.current)/time.Second) }
func (b busy) Confirmed() (uint64, time.Time) { return b.Applied(), time.Now() }

func TestTheAgeCountsWhatIsServed(t *testing.T) {
	for _, c := range []struct {
		name   string
		lag    uint64 // seconds
		others group.Outlook
		behind bool
	}{
		{"it keeps up at a distance", 4, group.Outlook{Led: true}, false},
		{"its assembly is late", 8, group.Outlook{Led: true}, true},
		{"that of all replicas is late", 8, group.Outlook{Electing: true}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			from := busy{source{others: c.others, current: time.Now()}}
			m := &Monitor{Source: from, Served: func() uint64 { return from.Applied() - c.lag },
				Log: slog.New(slog.DiscardHandler)}
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
			defer cancel()
			referred := false
			m.Run(ctx, func(r xds.Referral) { referred = referred || r.Reason != "" })
			if referred != c.behind || m.Health().Behind != c.behind || m.Age() != time.Duration(c.lag)*time.Second {
				t.Errorf("%s: %+v at an age of %v", c.name, m.Health(), m.Age())
			}
		})
	}
}

func TestAnAssemblyThatStandsStillIsNotSlow(t *testing.T) {
	for every, slow := range map[uint64]bool{20: true, 1000: false} {
		synctest.Test(t, func(t *testing.T) {
			from := busy{source{others: group.Outlook{Led: true}, current: time.Now()}}
			m := &Monitor{Source: from, Served: func() uint64 { return from.Applied() / every * every },
				Log: slog.New(slog.DiscardHandler)}
			ctx, cancel := context.WithTimeout(t.Context(), 55*time.Second)
			defer cancel()
			m.Run(ctx, func(xds.Referral) {})
			if s := m.Health(); !s.Behind || s.IsSlow() != slow {
				t.Errorf("with a step every %d s: %+v", every, s)
			}
		})
	}
}

func TestAReplicaThatCannotOpenTheGroupSendsProxiesToOneThatIsAsNew(t *testing.T) {
	full := errors.New("the volume is full")
	for _, c := range []struct {
		problem  error
		others   group.Outlook
		patience time.Duration
	}{
		{unopenedError{full}, group.Outlook{Applied: 5}, redirectDurationIfBehind},
		{unopenedError{full}, group.Outlook{Applied: 4}, 0},
		{unopenedError{full}, group.Outlook{Absent: true}, 0},
		{full, group.Outlook{Applied: 5}, 0},
	} {
		if got := decideHealth(c.problem, c.others, 5).Referral; got.Patience != c.patience ||
			(got.Reason == "") != (c.patience == 0) {
			t.Errorf("%T with %+v: %+v", c.problem, c.others, got)
		}
	}
}
