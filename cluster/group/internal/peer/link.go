package peer

import (
	"context"
	"fmt"
	"net"
	"net/rpc"
	"slices"
	"sync/atomic"
	"time"
)

// silenceTimeout is how long a connection with a pending call may transfer no data before the peer is pinged. After a
// second such period without data, the connection is closed.
const silenceTimeout = 2 * time.Second

// link is a connection to another replica, which carries any number of calls at the same time.
type link struct {
	dialDone chan struct{} // closed when err, conn and client are set
	err      error
	conn     net.Conn // the connection beneath TLS, whose Close never blocks
	client   *rpc.Client

	progress             atomic.Int64 // increases whenever data is transferred; see progressConn
	pendingCalls         atomic.Int64 // number of calls that wait for an answer
	livenessTimerRunning atomic.Bool  // a timer of watchLiveness is running
	timedOut             atomic.Bool  // watchLiveness has closed the connection
}

func (l *link) close() {
	<-l.dialDone
	if l.client != nil {
		_ = l.client.Close()
	}
}

// exchange sends a request and waits for the answer. It gives up on a replica that is silent for too long.
func (l *link) exchange(ctx context.Context, r CallRequest) (CallAnswer, error) {
	l.pendingCalls.Add(1)
	defer l.pendingCalls.Add(-1)
	l.watchLiveness()
	a := new(CallAnswer) // net/rpc may still write to this answer after ctx is done.
	call := l.client.Go(rpcServiceName+".Call", r, a, make(chan *rpc.Call, 1))
	select {
	case <-call.Done:
		if call.Error != nil && l.timedOut.Load() {
			return CallAnswer{}, fmt.Errorf("no sign of life in %v", 2*silenceTimeout)
		}
		return *a, call.Error
	case <-ctx.Done():
		return CallAnswer{}, ctx.Err()
	}
}

// watchLiveness starts a timer that pings a silent peer and then closes the connection, unless data is transferred
// first. The timer keeps running after the calls have given up, which most do after a second.
//
// Without the timer, a connection to a dead machine would stay open while the kernel retransmits, for a quarter of an
// hour. Closing the connection also unblocks a write that waits for space in the socket buffer.
func (l *link) watchLiveness() {
	if l.livenessTimerRunning.Swap(true) {
		return
	}
	before := l.progress.Load()
	ifSilent := func(do func()) {
		time.AfterFunc(silenceTimeout, func() {
			if l.progress.Load() == before {
				do()
				return
			}
			l.livenessTimerRunning.Store(false)
			if l.pendingCalls.Load() > 0 {
				l.watchLiveness()
			}
		})
	}
	ifSilent(func() {
		ifSilent(func() {
			l.timedOut.Store(true)
			_ = l.conn.Close()
		})
		l.client.Go(rpcServiceName+".Ping", true, new(bool), make(chan *rpc.Call, 1))
	})
}

// progressConn is a connection that increases a counter whenever it transfers data, which shows that the peer is alive.
type progressConn struct {
	net.Conn
	progress *atomic.Int64
}

// Read implements net.Conn.
func (c progressConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.progress.Add(int64(n))
	return n, err
}

// WriteChunkSize is the size in bytes of the chunks in which a long request is written.
const WriteChunkSize = 64 << 10

// Write implements net.Conn. Each chunk after the first counts as progress, because no answer arrives while a long
// request is being written. A short request does not count, because the socket buffer accepts it even if the peer is
// dead.
func (c progressConn) Write(b []byte) (written int, err error) {
	for piece := range slices.Chunk(b, WriteChunkSize) {
		if written > 0 {
			c.progress.Add(1)
		}
		n, err := c.Conn.Write(piece)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}
