package group

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// answerAfter lets an answer take d, beginning a moment from now.
func (b *backoff) answerAfter(d time.Duration) {
	time.Sleep(time.Millisecond + d)
	b.observeDelay(d)
}

func TestBackoff(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		do   func(b *backoff)
		want time.Duration
	}{
		"prompt answers":        {func(b *backoff) { b.answerAfter(s / 2); b.answerAfter(s / 2) }, s},
		"one stall, seen twice": {func(b *backoff) { b.answerAfter(3 * s); b.observeDelay(2 * s) }, s},
		"two stalls, far apart": {func(b *backoff) {
			b.answerAfter(s)
			time.Sleep(backoffTTL)
			b.answerAfter(s)
		}, s},
		"two short stalls":     {func(b *backoff) { b.answerAfter(s); b.answerAfter(s) }, 2 * s},
		"two very long stalls": {func(b *backoff) { b.answerAfter(time.Minute); b.answerAfter(time.Minute) }, 8 * s},
		"the stalls are long ago": {func(b *backoff) {
			b.answerAfter(s)
			b.answerAfter(s)
			time.Sleep(backoffTTL)
		}, s},
		"short stalls do not prolong what long ones needed": {func(b *backoff) {
			b.answerAfter(3 * s)
			b.answerAfter(3 * s)
			for range backoffTTL / s {
				b.answerAfter(s)
			}
		}, 2 * s},
		"another replica needs more": {func(b *backoff) { b.applyPeerRequest(backoffRequest{s, s}) }, 4 * s},
		"it asks for too long": {func(b *backoff) {
			b.applyPeerRequest(backoffRequest{time.Hour})
			time.Sleep(backoffTTL)
		}, s},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBackoff(s, 8*s)
				c.do(b)
				if b.timeout() != c.want {
					t.Errorf("the timeout is %s, want %s", b.timeout(), c.want)
				}
			})
		})
	}
}

// TestLeaseEndsBeforeOthersElect: followers of an earlier release, for example, do not back off.
func TestLeaseEndsBeforeOthersElect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers := []raft.Server{{ID: "a"}, {ID: "b"}, {ID: "c"}, {ID: "new", Suffrage: raft.Nonvoter}}
		b := newBackoff(time.Second, 8*time.Second)
		check := func(when string, timeout time.Duration) {
			t.Helper()
			if got := b.leaderLease("a", servers); got >= timeout || got < timeout*9/10 {
				t.Errorf("%s: the lease is %s, want a little less than %s", when, got, timeout)
			}
		}
		all := backoffRequest{time.Minute, time.Minute, time.Minute}
		b.applyPeerRequest(all)
		b.setPeerTimeout("new", 8*time.Second)
		check("no voter has confirmed", time.Second)
		b.setPeerTimeout("b", 4*time.Second)
		check("a majority has a shorter timeout", 4*time.Second)
		b.setPeerTimeout("c", 8*time.Second)
		check("a majority has confirmed", 8*time.Second)
		time.Sleep(time.Minute)
		check("the group has recovered", time.Second)
		b.applyPeerRequest(all)
		check("the confirmations are outdated", time.Second)
	})
}

// A follower waits for a random turn before it campaigns. It must not refuse a better candidate in the meantime.
func TestACandidateWithANewerLogNeedsNoSecondRound(t *testing.T) {
	t.Parallel()
	ns := nodes(t, 3)
	for _, n := range ns {
		n.cfg.Heartbeat, n.cfg.MaxHeartbeat = 6*time.Second, 6*time.Second
	}
	startAll(t, ns)
	eventually(t, "ready replicas", ready(ns...))
	l := leader(t, ns...)
	followers := slices.DeleteFunc(slices.Clone(ns), func(n *node) bool { return n == l })
	voter, other := followers[0], followers[1]
	voter.introduced.add(other.id)
	request := &raft.RequestPreVoteRequest{Term: 100, LastLogTerm: 99, LastLogIndex: 1000, RPCHeader: raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(other.id), Addr: []byte(other.addr)}}
	other.kill()
	l.kill()
	eventually(t, "a silent leader", func() bool { return time.Since(voter.raft.LastContact()) >= voter.Timeout() })
	answer := make(chan raft.RPCResponse, 1)
	voter.guard.passVote(raft.RPC{Command: request, RespChan: answer}, &request.RPCHeader)
	if got := <-answer; got.Error != nil || !got.Response.(*raft.RequestPreVoteResponse).Granted {
		t.Errorf("the answer is %+v: %v", got.Response, got.Error)
	}
}
