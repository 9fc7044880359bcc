package group

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
)

// wire connects two of Raft's transports in memory.
type wire struct {
	leader, follower *raft.NetworkTransport
	losses           atomic.Int64  // each one makes the existing connections silent
	pace             time.Duration // how long 32 KiB take
	received         chan error    // the outcome of each snapshot on the follower
}

// newWire returns a wire whose follower takes restore to restore a snapshot.
func newWire(t *testing.T, restore time.Duration) *wire {
	w, log, accepted := &wire{received: make(chan error, 1)}, slog.New(slog.DiscardHandler), peer.NewConnQueue("follower")
	s := newStreamLayer(peer.NewConnQueue("leader"), func(string) (net.Conn, error) {
		ours, near := net.Pipe()
		far, theirs := net.Pipe()
		go w.carry(t, far, near, w.losses.Load())
		go w.carry(t, near, far, w.losses.Load())
		accepted.Put(theirs)
		return ours, nil
	})
	w.leader, w.follower = s.transport(log), newStreamLayer(accepted, nil).transport(log)
	w.follower.SetHeartbeatHandler(func(rpc raft.RPC) { rpc.Respond(&raft.AppendEntriesResponse{}, nil) })
	go w.answer(t, restore)
	t.Cleanup(func() {
		s.disconnect()
		_, _ = w.leader.Close(), w.follower.Close()
		time.Sleep(time.Hour) // for the goroutines above
	})
	return w
}

func (w *wire) carry(t *testing.T, to, from net.Conn, losses int64) {
	defer to.Close()
	for b := make([]byte, 32<<10); ; {
		n, err := from.Read(b)
		time.Sleep(w.pace)
		if w.losses.Load() != losses {
			<-t.Context().Done()
			_ = from.Close()
			return
		}
		if _, failed := to.Write(b[:n]); err != nil || failed != nil {
			return
		}
	}
}

func (w *wire) answer(t *testing.T, restore time.Duration) {
	for {
		select {
		case <-t.Context().Done():
			return
		case rpc := <-w.follower.Consumer():
			if rpc.Reader != nil {
				_, err := io.Copy(io.Discard, rpc.Reader)
				w.received <- err
				time.Sleep(restore)
			}
			rpc.Respond(&raft.AppendEntriesResponse{}, nil)
		}
	}
}

// sendSnapshot sends 8 MiB, for which Raft allows more than five minutes.
func (w *wire) sendSnapshot() error {
	data := make([]byte, 8<<20)
	return w.leader.InstallSnapshot("f", "follower", &raft.InstallSnapshotRequest{Size: int64(len(data))},
		new(raft.InstallSnapshotResponse), bytes.NewReader(data))
}

// sendHeartbeats sends heartbeats until one fails.
func (w *wire) sendHeartbeats() {
	beat := raft.AppendEntriesRequest{Term: 1, RPCHeader: raft.RPCHeader{Addr: []byte("leader")}}
	for w.leader.AppendEntries("f", "follower", &beat, new(raft.AppendEntriesResponse)) == nil {
		time.Sleep(time.Second)
	}
}

func TestSilenceDuringASnapshotEndsItOnBothSides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, began := newWire(t, 0), time.Now()
		w.pace = 10 * time.Millisecond
		time.AfterFunc(time.Second, func() { w.losses.Add(1) })
		if err := w.sendSnapshot(); err == nil || time.Since(began) > 2*peer.RaftTimeout {
			t.Errorf("the sender got %v after %s", err, time.Since(began))
		}
		select {
		case err := <-w.received:
			if err == nil {
				t.Error("the receiver took a part for the whole")
			}
		case <-time.After(peer.RaftTimeout):
			t.Error("the receiver still waits, and does not vote meanwhile")
		}
	})
}

func TestLeaderWaitsForARestoreWhileTheFollowerAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, began := newWire(t, 4*time.Minute), time.Now()
		go w.sendHeartbeats()
		time.AfterFunc(time.Minute, func() { w.losses.Add(1) })
		err := w.sendSnapshot()
		if took := time.Since(began); err == nil || took < time.Minute || took > time.Minute+2*peer.RaftTimeout {
			t.Errorf("the follower was lost after a minute, and the sender got %v after %s", err, took)
		}
	})
}

func TestLargeMessageOnASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWire(t, 0)
		w.pace = time.Second / 4 // 1 Mbit/s
		m := raft.AppendEntriesRequest{Entries: []*raft.Log{{Data: make([]byte, 4<<20)}}}
		if err := w.leader.AppendEntries("f", "follower", &m, new(raft.AppendEntriesResponse)); err != nil {
			t.Error(err)
		}
	})
}
