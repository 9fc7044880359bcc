package admin

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
)

// electing is a group that has a leader from a certain time on.
type electing struct {
	Group
	until time.Time
}

func (e electing) CallLeader(context.Context, string, []byte) ([]byte, error) {
	if time.Now().Before(e.until) {
		return nil, group.ErrNoLeader
	}
	return nil, nil
}

func TestRequestOutlastsAnElectionButNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for lasts, want := range map[time.Duration]error{2 * time.Second: nil, time.Hour: group.ErrNoLeader} {
			if _, err := callLeader(t.Context(), electing{until: time.Now().Add(lasts)}, "", nil); !errors.Is(err, want) {
				t.Errorf("without a leader for %v: %v", lasts, err)
			}
		}
	})
}
