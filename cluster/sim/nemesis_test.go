package sim

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// fault is one kind of fault. do returns a description of what it did, or "" if the fault did not apply.
type fault struct {
	name   string
	weight int
	do     func(w *world, r *rand.Rand) string
}

// faults are ordinary events. They damage one volume at a time, which a group must survive.
var faults = []fault{
	{"kill", 4, func(w *world, r *rand.Rand) string {
		n := w.pick(r)
		n.stop(upTo(r, 2*time.Second), false)
		return n.pod
	}},
	{"power cut", 4, func(w *world, r *rand.Rand) string {
		n := w.pick(r)
		n.stop(upTo(r, 2*time.Second), true)
		return n.pod
	}},
	{"pause", 3, func(w *world, r *rand.Rand) string {
		a, d := w.pick(r), upTo(r, 4*time.Second) // a leader's lease ends after a second
		resume := w.pause(a)
		w.after(d, resume)
		return fmt.Sprint(a.pod, " for ", d.Round(time.Millisecond))
	}},
	{"cut a link", 4, func(w *world, r *rand.Rand) string {
		a, b := w.pick(r), w.pick(r)
		if a == b {
			return ""
		}
		w.net.cut(link{a.pod, b.pod}, true)
		w.later(r, func() { w.net.cut(link{a.pod, b.pod}, false) })
		return a.pod + " to " + b.pod
	}},
	{"isolate", 4, func(w *world, r *rand.Rand) string {
		a := w.pick(r)
		w.isolate(a, true)
		w.later(r, func() { w.isolate(a, false) })
		return a.pod
	}},
	{"silence", 2, func(w *world, r *rand.Rand) string {
		a := w.pick(r) // it hears the others, but they do not hear it
		w.silence(a, true)
		w.later(r, func() { w.silence(a, false) })
		return a.pod
	}},
	{"lose the node of", 2, func(w *world, r *rand.Rand) string {
		a := w.pick(r)
		w.loseNode(a, upTo(r, 2*time.Second), upTo(r, 2*time.Second))
		return a.pod
	}},
	{"drop all packets of the connections between", 1, func(w *world, r *rand.Rand) string {
		a, b := w.pick(r), w.pick(r)
		if a == b {
			return ""
		}
		w.net.forget(a.pod, b.pod)
		return a.pod + " and " + b.pod
	}},
	{"slow down", 2, func(w *world, r *rand.Rand) string {
		a, d := w.pick(r), upTo(r, 300*time.Millisecond)
		w.slow(a, d)
		w.later(r, func() { w.slow(a, 0) })
		return fmt.Sprint(a.pod, " by ", d.Round(time.Millisecond))
	}},
	{"slow the disk of", 2, func(w *world, r *rand.Rand) string {
		a, lag := w.pick(r), upTo(r, 500*time.Millisecond)
		d := a.volume()
		d.slow(lag)
		w.later(r, func() { d.slow(0) })
		return fmt.Sprint(a.pod, " by ", lag.Round(time.Millisecond))
	}},
	{"fill the disk of", 1, func(w *world, r *rand.Rand) string {
		a := w.pick(r)
		d := a.volume()
		d.set(&d.full, true)
		w.later(r, func() { d.set(&d.full, false) })
		return a.pod
	}},
	{"wipe", 3, func(w *world, r *rand.Rand) string {
		return w.damage(r, func(a *replica) bool {
			a.older = nil
			return a.wipe()
		})
	}},
	{"restore an older volume of", 3, func(w *world, r *rand.Rand) string {
		return w.damage(r, func(a *replica) bool {
			if a.older == nil {
				return false
			}
			a.disk, a.older = a.older, nil
			return true
		})
	}},
	{"delete the group and bootstrap another, number", 1, func(w *world, r *rand.Rand) string {
		if r.IntN(3) > 0 {
			return ""
		}
		w.renew()
		return fmt.Sprint(w.era.Load().number)
	}},
}

var scaling = fault{"scale", 2, func(w *world, _ *rand.Rand) string { return w.scale() }}

// registerFaults only occur in the histories of registers.
var registerFaults = []fault{
	{"copy another replica's volume to", 1, func(w *world, r *rand.Rand) string {
		from := w.pick(r)
		<-from.life
		volume := from.older
		from.older = nil
		from.life <- struct{}{}
		return w.damage(r, func(a *replica) bool {
			if a == from || volume == nil {
				return false
			}
			a.disk = volume
			return true
		})
	}},
	{"flip a bit in the store of", 2, func(w *world, r *rand.Rand) string {
		return w.damage(r, func(a *replica) bool { return a.disk.flipInStore(r) })
	}},
	{"flip a bit in the log of", 2, func(w *world, r *rand.Rand) string {
		return w.damage(r, func(a *replica) bool { return a.disk.flipInLog(r) })
	}},
	{"damage two replicas, while the third is behind:", 1, damageTwo},
	scaling,
	{"add voters, and then need the vote of a replica that was away:", 1, addVotersUnseen},
	{"swap the volumes of", 1, swapVolumes},
	{"start a second process on the volume of", 1, shareVolume},
	{"lose a majority of the volumes, and recover the group on", 1, loseMajority},
	{"cut off the leader as it acknowledges a write, while the others have slow disks:", 2, cutOffLeader},
	{"crash all at an acknowledgement", 1, crashAll},
	{"isolate the newly elected leader", 1, isolateElected},
	{"restore a volume from before an acknowledgement, while another replica is away:", 2, rollBack},
}

// damage changes the volume of one replica while no process runs on it, if the group must survive that.
func (w *world) damage(r *rand.Rand, change func(*replica) bool) string {
	a := w.pick(r)
	// A peer that has not recorded the latest start could not recognize an older volume.
	if p := a.process.Load(); p == nil || !p.seenBy(w.members()...) || !w.mayDamage(a) {
		return ""
	}
	<-a.life
	defer func() { a.life <- struct{}{} }()
	a.end(false)
	if !change(a) {
		return ""
	}
	return a.pod
}

// mayDamage reports whether a replica's volume may be lost or replaced by an older copy. Only one volume may be damaged
// at a time, and the next one only once the previous replica is ready again, as in a rolling replacement of nodes.
func (w *world) mayDamage(a *replica) bool {
	if d := w.damaged; d != nil && d != a {
		if p := d.process.Load(); p == nil || p.Ready() != nil {
			return false
		}
	}
	if w.resized {
		if _, why := w.settled(); why != "" {
			return false
		}
		w.resized = false
	}
	w.damaged = a
	return true
}

// boots is a replica's record of its own starts and of those of its peers.
type boots struct {
	Own  []string
	Seen map[string]string
}

func (r *replica) boots() (b boots) {
	raw, err := os.ReadFile(filepath.Join(r.disk.dir, "raft", "boots.json"))
	if err != nil || json.Unmarshal(raw, &b) != nil { // it has no volume at the moment
		return boots{}
	}
	return b
}

// seenBy reports whether all the given replicas have recorded the start of this process.
func (p *process) seenBy(all ...*replica) bool {
	own := p.r.boots().Own
	return len(own) > 0 && !slices.ContainsFunc(all, func(r *replica) bool {
		return r != p.r && r.boots().Seen[p.ID()] != own[len(own)-1]
	})
}

// scale adds or removes the replicas that the world has beyond its initial ones. Their volumes are kept.
func (w *world) scale() string {
	if _, why := w.settled(); why != "" || len(w.replicas) == len(w.peers) {
		return ""
	}
	w.resized = true
	some := w.replicas[len(w.peers):]
	if !some[0].wanted.Load() {
		for _, a := range some {
			a.wanted.Store(true)
		}
		return fmt.Sprint("up to ", len(w.replicas))
	}
	for _, a := range some {
		w.faults.Go(func() { a.leave() })
	}
	return fmt.Sprint("down to ", len(w.peers))
}

// leave stops a replica that was removed by scaling down, as the command serve does on shutdown.
func (r *replica) leave() {
	r.wanted.Store(false)
	if p := r.process.Load(); p != nil {
		ctx, cancel := context.WithTimeout(r.w.ctx, 5*time.Second)
		defer cancel()
		if err := p.Leave(ctx); err != nil {
			r.w.log.Debug("leaving", "replica", r.pod, "err", err)
		}
	}
	r.stop(0, false)
}

// volume returns the current disk of a replica.
func (r *replica) volume() *disk {
	<-r.life
	defer func() { r.life <- struct{}{} }()
	return r.disk
}

// wipe deletes the volume's content. The caller must hold life.
func (r *replica) wipe() bool {
	if err := r.disk.wipe(); err != nil {
		r.w.t.Error(err)
	}
	return true
}

// renew deletes all volumes, so that a new group is bootstrapped.
func (w *world) renew() {
	for _, r := range w.replicas {
		<-r.life
		r.end(false)
	}
	w.past = append(w.past, w.era.Load())
	w.era.Store(newEra(w.era.Load().number + 1))
	w.damaged, w.resized = nil, true
	for _, r := range w.replicas {
		r.older = nil
		r.old.Store(w.oldReads != nil) // a new group is of one release; an upgrade begins again
		r.wipe()
		r.life <- struct{}{}
	}
}

func (w *world) slow(a *replica, d time.Duration) {
	for _, b := range w.replicas {
		w.net.delay(link{a.pod, b.pod}, d)
		w.net.delay(link{b.pod, a.pod}, d)
	}
}

// heal ends all lasting faults.
func (w *world) heal() {
	for _, a := range w.replicas {
		w.isolate(a, false)
		w.filterInbound(a, admits)
		w.slow(a, 0)
		<-a.life
		a.disk.set(&a.disk.full, false)
		a.disk.set(&a.disk.hangs, false)
		a.disk.slow(0)
		a.down = time.Time{}
		a.life <- struct{}{}
	}
}

// pick returns a random replica of the StatefulSet.
func (w *world) pick(r *rand.Rand) *replica {
	all := w.members()
	return all[r.IntN(len(all))]
}

func upTo(r *rand.Rand, d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }

func (w *world) isolate(a *replica, cut bool) {
	w.silence(a, cut)
	for _, b := range w.replicas {
		if b != a {
			w.net.cut(link{b.pod, a.pod}, cut)
		}
	}
}

func (w *world) silence(a *replica, cut bool) {
	for _, b := range w.replicas {
		if b != a {
			w.net.cut(link{a.pod, b.pod}, cut)
		}
	}
}

// pause freezes a process until resume is called: it neither receives nor sends anything, and its writes block.
func (w *world) pause(a *replica) (resume func()) {
	d := a.volume()
	w.isolate(a, true)
	d.set(&d.hangs, true)
	return func() {
		w.isolate(a, false)
		d.set(&d.hangs, false)
	}
}

// later ends a fault after a random time.
func (w *world) later(r *rand.Rand, end func()) { w.after(upTo(r, 3*time.Second), end) }

func (w *world) after(d time.Duration, end func()) {
	w.faults.Go(func() {
		sleep(w.ctx, d)
		end()
	})
}

func pods(all []*replica) string {
	var names []string
	for _, r := range all {
		names = append(names, r.pod)
	}
	return strings.Join(names, ", ")
}

// injectFaults injects n faults, one after another.
func (w *world) injectFaults(ctx context.Context, n int) {
	total := 0
	for _, f := range w.kinds {
		total += f.weight
	}
	began := time.Now()
	for i := 0; i < n && ctx.Err() == nil; i++ {
		sleep(ctx, upTo(w.rand, time.Second))
		kind := w.rand.IntN(total)
		// a generator per fault, so that what one does has no influence on the choice of the next
		own := rand.New(rand.NewPCG(w.seed, uint64(1000+i)))
		for _, f := range w.kinds {
			if kind -= f.weight; kind < 0 {
				w.journal.note("%8s %s %s", time.Since(began).Round(time.Millisecond), f.name, f.do(w, own))
				break
			}
		}
	}
}
