// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// damageTwo stops one of three replicas for some changes, and then damages the store or a small file of both others.
// The group must heal by itself while one of the two has a sound log. Otherwise the third must advise a recovery, which
// an operator then requests. Either way, no committed entry may be lost.
func damageTwo(w *world, r *rand.Rand) string {
	w.faults.Wait()
	all := w.members()
	if _, why := w.settled(); why != "" || len(all) != 3 || !ready(all) {
		return ""
	}
	at, committed := r.IntN(3), w.era.Load().newest()
	behind, two := all[at], []*replica{all[(at+1)%3], all[(at+2)%3]}
	if !w.await(time.Second, func() bool { return behind.hasSoundStore(committed) }) {
		return ""
	}
	behind.stop(time.Hour, false)
	sleep(w.ctx, upTo(r, 4*time.Second))
	did, votes := behind.pod+" is behind", 1
	for _, a := range two {
		a.stop(time.Hour, false)
	}
	for _, a := range two {
		<-a.life
		if r.IntN(3) == 0 {
			a.disk.flipInBoots()
			did += ", boots.json of " + a.pod
		} else {
			votes++
			if a.disk.flipInStore(r) {
				did += ", store of " + a.pod
			}
		}
		a.life <- struct{}{}
	}
	for _, a := range all {
		a.release()
	}
	w.resized = true
	if votes < 2 {
		did += "; " + w.followAdvice(behind, two, r)
	}
	if !w.await(restTime, func() bool { _, why := w.settled(); return why == "" && ready(all) }) {
		_, why := w.settled()
		w.journal.violation("the group does not heal (%s): %s", did, why)
	}
	return did
}

// hasSoundStore reports whether a replica runs on an intact store that has an index.
func (r *replica) hasSoundStore(index uint64) bool {
	p := r.process.Load()
	if p == nil || p.db.Applied() < index {
		return false
	}
	_, err := p.db.WriteSnapshot(io.Discard)
	return err == nil
}

// flipInBoots flips one bit of the file with the boot IDs.
func (d *disk) flipInBoots() {
	file := filepath.Join(d.dir, "raft", "boots.json")
	raw, _ := os.ReadFile(file) // An empty file is damaged too.
	_ = os.WriteFile(file, bytes.Replace(raw, []byte("own"), []byte("owN"), 1), 0o600)
}

// followAdvice recovers the group on the first replica that agrees to it, once the sound one advises a recovery.
func (w *world) followAdvice(sound *replica, damaged []*replica, r *rand.Rand) string {
	advised, chosen := false, ""
	w.await(time.Minute, func() bool {
		for _, a := range damaged { // Unlike real ones, they answer for only a second at a time.
			a.release()
		}
		sleep(w.ctx, 150*time.Millisecond+upTo(r, 300*time.Millisecond))
		if p := sound.process.Load(); p != nil {
			advised = advised || strings.Contains(fmt.Sprint(p.Trouble()), "fleetgate recover")
		}
		return advised && slices.ContainsFunc(append([]*replica{sound}, damaged...), func(a *replica) bool {
			plan, err := group.PlanRecovery(w.ctx, a.config())
			if err != nil || len(plan.Silent) > 0 {
				return false
			}
			w.era.Load().forgetLeaders()
			chosen = a.pod
			return group.RequestRecovery(a.config().Dir) == nil
		})
	})
	return fmt.Sprintf("advised: %t, recovered on %q", advised, chosen)
}

// forgetLeaders allows terms to be used again. A recovery on a damaged replica begins with the first.
func (e *era) forgetLeaders() {
	e.mu.Lock()
	defer e.mu.Unlock()
	clear(e.leaders)
}

// catchUp takes over what a recovery has applied to a store from the end of its log, unseen by the checks.
func (e *era) catchUp(db *store.Store) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if db.Applied() <= e.last {
		return
	}
	e.last = db.Applied()
	clear(e.shards)
	_, shards := db.Table()
	for _, s := range shards {
		e.shards[s.ID], e.epoch = s, max(e.epoch, s.Epoch)
	}
	for _, c := range db.Clusters() {
		e.members[c.Name] = c
	}
}
