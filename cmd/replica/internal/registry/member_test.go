package registry

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/scope"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/xds"
)

// TestAFailedSourceIsStartedAgain: a failed source used to stop the whole replica, and with it every other cluster.
func TestAFailedSourceIsStartedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		began, runs, told := time.Now(), 0, 0
		restartUntilDone(ctx, sourceRestartDelay, func() error {
			runs++
			if runs == 3 {
				stop()
				return ctx.Err()
			}
			return errors.New("too many watches")
		}, func(error) { told++ })
		if runs != 3 || told != 2 || time.Since(began) != 2*sourceRestartDelay {
			t.Errorf("%d runs, %d failures told, in %v", runs, told, time.Since(began))
		}
	})
}

// TestCheckNamesEnvoysThatNobodyRuns: after the permissions in a cluster were reduced, its operator learns which Envoys
// are no longer managed.
func TestCheckNamesEnvoysThatNobodyRuns(t *testing.T) {
	const pod = "26d66ddf-d075-4b03-8cb9-109ed231f816"
	report := func(fleet, proxy string, connected bool) xds.Report {
		return xds.Report{Fleet: fleet, Proxy: proxy, Connected: connected}
	}
	proxies := []xds.Report{
		report("east/shop/allowed", pod, true), report("east/web/left", pod, true), report("east/web/gone", pod, false),
		report("east/web/own", "started-by-hand", true), report("west/web/other", pod, true),
	}
	entry := store.Cluster{Name: "east", Scope: scope.Scope{FleetsIn: []string{"shop"}}}
	got := checkUnmanagedEnvoys(entry, proxies)
	if len(got) != 1 || got[0].OK || !strings.HasPrefix(got[0].Detail, "run for web/left,") {
		t.Errorf("%+v", got)
	}
	if got := checkUnmanagedEnvoys(store.Cluster{Name: "east"}, proxies); len(got) > 0 {
		t.Errorf("everything is allowed, but the check returns %+v", got)
	}
}
