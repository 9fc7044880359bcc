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

// silence is how long a link waits for an answer before it pings the replica, and how long it then waits for a sign of
// life.
const silence = 2 * time.Second

// link is a connection to another replica, which carries any number of calls at the same time.
type link struct {
	dialed chan struct{} // closed when err, conn and client are set
	err    error
	conn   net.Conn // below TLS: closing it never waits
	client *rpc.Client

	progress atomic.Int64 // grows with each sign of life; see counted
	calls    atomic.Int64 // number of calls that wait for an answer
	watching atomic.Bool  // see watch
	silent   atomic.Bool  // watch has closed the connection
}

func (l *link) close() {
	<-l.dialed
	if l.client != nil {
		_ = l.client.Close()
	}
}

// exchange sends a request and waits for the answer. It gives up on a replica that is silent for too long.
func (l *link) exchange(ctx context.Context, r CallRequest) (CallAnswer, error) {
	l.calls.Add(1)
	defer l.calls.Add(-1)
	l.watch()
	a := new(CallAnswer) // written to until the call is done, which may be later than ctx
	call := l.client.Go(serviceName+".Call", r, a, make(chan *rpc.Call, 1))
	select {
	case <-call.Done:
		if call.Error != nil && l.silent.Load() {
			return CallAnswer{}, fmt.Errorf("no sign of life in %v", 2*silence)
		}
		return *a, call.Error
	case <-ctx.Done():
		return CallAnswer{}, ctx.Err()
	}
}

// watch closes the connection unless there is a sign of life soon, whether or not a call still waits by then. A machine
// that is lost resets no connection, and the kernel retransmits for a quarter of an hour, while most calls give up
// after a second. Closing also ends a write that waits for room in the socket.
func (l *link) watch() {
	if l.watching.Swap(true) {
		return
	}
	before := l.progress.Load()
	ifSilent := func(do func()) {
		time.AfterFunc(silence, func() {
			if l.progress.Load() == before {
				do()
				return
			}
			l.watching.Store(false)
			if l.calls.Load() > 0 {
				l.watch()
			}
		})
	}
	ifSilent(func() {
		ifSilent(func() {
			l.silent.Store(true)
			_ = l.conn.Close()
		})
		l.client.Go(serviceName+".Ping", true, new(bool), make(chan *rpc.Call, 1))
	})
}

// counted is a connection that counts its signs of life.
type counted struct {
	net.Conn
	progress *atomic.Int64
}

// Read implements net.Conn.
func (c counted) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.progress.Add(int64(n))
	return n, err
}

// WritePiece is the size in bytes of the pieces in which a long request is written.
const WritePiece = 64 << 10

// Write implements net.Conn. A long request that advances is a sign of life too, since nothing is answered meanwhile. A
// short one is not: the socket takes it in any case.
func (c counted) Write(b []byte) (written int, err error) {
	for piece := range slices.Chunk(b, WritePiece) {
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
