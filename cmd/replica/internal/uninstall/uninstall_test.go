// SPDX-License-Identifier: Apache-2.0

package uninstall

import (
	"context"
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fleetgate/fleetgate/shard"
)

type fakeInstallation struct {
	stays, released bool
	err             error
	timeouts        []bool // for each call of Stays, whether it times out
}

func (f *fakeInstallation) Stays(context.Context) (bool, error) {
	late := len(f.timeouts) > 0 && f.timeouts[0]
	f.timeouts = f.timeouts[min(1, len(f.timeouts)):]
	if late {
		time.Sleep(10 * time.Second)
		return false, context.DeadlineExceeded
	}
	return f.stays, f.err
}

func (f *fakeInstallation) Keep(_ context.Context, holding bool) (bool, error) {
	f.released = f.stays && !holding
	return f.stays, f.err
}

func (f *fakeInstallation) Prepare(ctx context.Context) (bool, error) { return f.Stays(ctx) }

func (f *fakeInstallation) Release(context.Context) error { f.released = true; return nil }
func (f *fakeInstallation) ScaledAway(string) bool        { return false }

type fakeCluster struct {
	held, unread bool
	err          error
}

func (f *fakeCluster) HasListed() bool       { return !f.unread }
func (f *fakeCluster) Holding([]string) bool { return f.held }

func (f *fakeCluster) Release(context.Context, []string) error {
	f.held = f.err != nil
	return f.err
}

func TestLeave(t *testing.T) {
	down, revoked := syscall.ECONNREFUSED, apierrors.NewUnauthorized("the token has expired")
	for name, c := range map[string]struct {
		installation               fakeInstallation
		home                       error
		memberHeld, rightsReleased bool
	}{
		"a restart releases nothing":                 {installation: fakeInstallation{stays: true}, memberHeld: true},
		"an outage releases nothing":                 {installation: fakeInstallation{err: down}, memberHeld: true},
		"an uninstall releases everything":           {rightsReleased: true},
		"an unreachable cluster blocks no uninstall": {home: down, rightsReleased: true},
		"a refused token releases nothing":           {installation: fakeInstallation{err: revoked}, memberHeld: true},
		"a silent API server releases nothing": {installation: fakeInstallation{err: context.DeadlineExceeded},
			memberHeld: true},
		"a slow API server blocks no uninstall": {installation: fakeInstallation{timeouts: []bool{true, true}},
			rightsReleased: true},
		"nor does one that becomes slow": {installation: fakeInstallation{timeouts: []bool{false, true, true, true}},
			home: down, rightsReleased: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			member := &fakeCluster{held: true}
			w := Watcher{Installation: &c.installation, Log: slog.New(slog.DiscardHandler),
				Clusters: func() []Cluster { return []Cluster{&fakeCluster{held: true, err: c.home}, member} }}
			w.Leave()
			if member.held != c.memberHeld || c.installation.released != c.rightsReleased {
				t.Errorf("%s: the member is held: %t, the rights are released: %t", name, member.held,
					c.installation.released)
			}
		})
	}
}

func TestWhoMayAddAFinalizer(t *testing.T) {
	for name, c := range map[string]struct {
		*Watcher
		want bool
	}{
		"outside of a Pod":           {&Watcher{}, true},
		"a voter in another cluster": {&Watcher{RemoteVoter: true}, false},
		"installed":                  {&Watcher{Installation: &fakeInstallation{stays: true}}, true},
		"being deleted":              {&Watcher{Installation: &fakeInstallation{}}, false},
	} {
		if got, err := c.MayHold(t.Context()); got != c.want || err != nil {
			t.Errorf("%s: got %t (%v)", name, got, err)
		}
	}
}

func TestALeaderKeepsTheRightsUntilItHasReadAllClusters(t *testing.T) {
	for _, unread := range []bool{true, false} {
		installation := &fakeInstallation{stays: true}
		clusters := func() []Cluster { return []Cluster{&fakeCluster{}, &fakeCluster{unread: unread}} }
		err := (&Watcher{Installation: installation, Clusters: clusters}).reconcile(t.Context())
		if err != nil || installation.released == unread {
			t.Errorf("a cluster is unread: %t; the rights are released: %t (%v)", unread, installation.released, err)
		}
	}
}

func TestALeaderDecidesFromTheReportsOfReaders(t *testing.T) {
	for name, c := range map[string]struct {
		reader        shard.ClusterReport
		before, after bool // They say whether the rights are released.
	}{
		"the last Gateway is gone":  {shard.ClusterReport{Synced: true}, false, true},
		"it was installed again":    {shard.ClusterReport{Synced: true, Holding: true}, true, false},
		"the reader still lists":    {shard.ClusterReport{}, false, false},
		"the reader has lost it":    {shard.ClusterReport{Synced: true, Disconnected: true}, false, false},
		"the reader has dropped it": {shard.ClusterReport{Synced: true, Idle: true}, false, false},
	} {
		c.reader.Name = "c"
		installation := &fakeInstallation{stays: true, released: c.before}
		w := Watcher{Installation: installation, Clusters: func() []Cluster {
			return WithReports(map[string]Cluster{"c": &fakeCluster{unread: true}}, func() map[string]shard.Report {
				return map[string]shard.Report{"reader": {Clusters: []shard.ClusterReport{c.reader}}}
			})
		}}
		if err := w.reconcile(t.Context()); err != nil || installation.released != c.after {
			t.Errorf("%s: the rights are released: %t (%v)", name, installation.released, err)
		}
	}
}
