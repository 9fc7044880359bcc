package agent

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/translate/credential"
)

const aliceLine = "alice:{SHA}tiY7sUhYKUwI5L3866kDY+ENcrQ=\n" // wonderland

func setSecret(c *Credentials, name, data string) *secretVersion {
	c.Set(name, "1", []byte(data))
	s, _ := c.lookup(name)
	return s
}

// TestRightPasswordIsHashedOnce: not for each of several requests at once, and not again after a change of other users.
func TestRightPasswordIsHashedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Credentials
		var hashed atomic.Int32
		b, s := newBasicAuth(), setSecret(&c, "c/ns/a", aliceLine)
		b.passwordMatches = func(h credential.Hash, password string) bool {
			hashed.Add(1)
			time.Sleep(time.Millisecond)
			return h.Matches(password)
		}
		exempt := false
		check := func(user, password string, want bool, hashes int32) {
			if ok, err := b.verify(s, user, password, exempt); ok != want || err != nil || hashed.Load() != hashes {
				t.Errorf("%s:%s: %t, %v after %d hashes", user, password, ok, err, hashed.Load())
			}
		}
		var all sync.WaitGroup
		for range 10 * maxQueuedPasswords {
			all.Go(func() { check("alice", "wonderland", true, 1) })
		}
		all.Wait()
		check("alice", "wrong", false, 2)
		check("nobody", "wonderland", false, 3) // the decoy matches
		s = setSecret(&c, "c/ns/a", aliceLine+"bob:$apr1$saltsalt$WoESZIlCyPaOHxFHP.vy51")
		check("alice", "wonderland", true, 3)
		s = setSecret(&c, "c/ns/a", "alice:{SHA}N8bFe+30MF70EknBeUdgtcuPrRc=")
		check("alice", "wonderland", false, 4)
		exempt = true
		check("nobody", "own", false, 4)
		check("alice", "own", false, 5)
		check("alice", "own", false, 5)
	})
}

// TestFloodStarvesNoOtherTenant: however many policies of one namespace are flooded, another waits for one hash.
func TestFloodStarvesNoOtherTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Credentials
		var order []string
		var refused atomic.Int32
		var all sync.WaitGroup
		b, begin := newBasicAuth(), make(chan struct{})
		b.scheduler = newHashScheduler(1)
		b.passwordMatches = func(_ credential.Hash, password string) bool {
			<-begin
			order = append(order, password)
			return false
		}
		const policies, surplus = 5, 7
		for p := range policies {
			s := setSecret(&c, fmt.Sprint("c/flooded/", p), aliceLine)
			for i := range 1 + maxQueuedPasswords + surplus {
				all.Go(func() {
					if _, err := b.verify(s, "alice", fmt.Sprint(i), false); errors.Is(err, errHashQueueFull) {
						refused.Add(1)
					}
				})
			}
		}
		synctest.Wait()
		all.Go(func() { _, _ = b.verify(setSecret(&c, "c/quiet/a", aliceLine), "alice", "quiet", false) })
		synctest.Wait()
		close(begin)
		all.Wait()
		if at := slices.Index(order, "quiet"); at != 1 || refused.Load() != policies*surplus ||
			len(b.scheduler.queues) > 0 {
			t.Errorf("it was hash %d; %d were refused, and %d queues are left", at, refused.Load(), len(b.scheduler.queues))
		}
	})
}

// TestRequestsOutlastTheSkewOfStreams: Envoy may get a new route before the agent gets its credentials, and may use a
// deleted route a little longer.
func TestRequestsOutlastTheSkewOfStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Credentials
		has := func(want bool) {
			t.Helper()
			if _, err := c.await(t.Context(), "a"); (err == nil) != want {
				t.Errorf("want %t, got %v", want, err)
			}
		}
		has(false)
		time.AfterFunc(maxStreamSkew/4, func() { c.Set("other", "1", nil); c.Delete("other") })
		time.AfterFunc(maxStreamSkew/2, func() { c.Set("a", "1", nil) })
		has(true)
		c.Delete("a")
		if got := c.versionsToReport(); len(got) != 1 || got["a"] != "deleted" {
			t.Errorf("a replica is told %v", got)
		}
		has(true)
		time.Sleep(2 * maxStreamSkew)
		has(false)
	})
}
