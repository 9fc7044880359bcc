package session

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
)

func TestNothingIsPromisedBeforeJoining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for want, m := range map[string]*Membership{"not a member": NewMembership(), "edge replica": NoMembership()} {
			if g, err := m.RequireGroup(); g != nil || err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("operators get the group %v and the error %v, want %q", g, err, want)
			}
			if m.CheckReady() == nil || m.Following() != nil || m.LeaderID() != "" || len(m.Heartbeats()) > 0 {
				t.Errorf("%s: it is ready, follows a leader, or has heartbeats", want)
			}
			if err := (&standing.Member{Group: m.Group}).CatchUp(t.Context()); err == nil {
				t.Errorf("%s: it counts as current", want)
			}
		}
	})
}
