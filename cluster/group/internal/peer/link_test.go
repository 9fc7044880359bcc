package peer

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

// forgetful is a network on which the connections that exist can lose all further packets, as when the machine at the
// other end is lost and its replica comes back at another address.
type forgetful struct {
	TCP
	losses atomic.Int64
	blocks bool // writes wait, because the socket is full
}

func (f *forgetful) Dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := f.TCP.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	closed, end := context.WithCancel(context.Background())
	return &forgotten{c, f, f.losses.Load(), closed, end}, nil
}

type forgotten struct {
	net.Conn
	on     *forgetful
	losses int64 // when it was dialed
	closed context.Context
	end    func()
}

func (c *forgotten) Write(b []byte) (int, error) {
	switch {
	case c.on.losses.Load() == c.losses:
		return c.Conn.Write(b)
	case c.on.blocks:
		<-c.closed.Done()
		return 0, net.ErrClosed
	}
	return len(b), c.closed.Err()
}

func (c *forgotten) Close() error {
	c.end()
	return c.Conn.Close()
}

// TestShortCallsFindASilentLink: heartbeats and reports give up long before a link counts as silent.
func TestShortCallsFindASilentLink(t *testing.T) {
	for name, blocks := range map[string]bool{"packets are lost": false, "the socket is full": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, address := newPort(t)
			network := &forgetful{blocks: blocks}
			self := p.Self
			self.Network = network
			c := NewClient(self)
			defer c.Disconnect()
			answers := func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), silenceTimeout/4)
				defer cancel()
				_, err := c.Call(ctx, address, "", CallHello, nil)
				return err == nil
			}
			eventually(t, "an answer", answers)
			network.losses.Add(1)
			defer time.AfterFunc(5*time.Minute, func() { panic("a call ignores its deadline") }).Stop()
			eventually(t, "an answer over another connection", answers)
		})
	}
}

// eventually polls a condition that has no event to wait for.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("there was never %s", what)
		}
	}
}
