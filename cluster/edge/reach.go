package edge

import (
	"context"
	"time"
)

// AwaitGroup waits until a replica of the group accepts a connection from this edge replica, or ctx is done. Unlike
// Run, it reads no records.
func (f *Follower) AwaitGroup(ctx context.Context) error {
	for {
		addresses, _ := resolve(ctx, f.Address) // Run reports why the group is unreachable.
		for _, address := range addresses {
			if l, err := f.connectTo(ctx, address); err == nil {
				_ = l.conn.Close()
				return nil
			}
		}
		select {
		case <-time.After(dialTimeout):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
