// SPDX-License-Identifier: Apache-2.0

package endpoint

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
)

// DNSEndpoints are written in rounds of at most WritesPerRound. Together with RoundInterval, this limits the rate to 50
// writes per second in each cluster. A write that fails is repeated after RetryInterval.
const (
	RoundInterval  = 200 * time.Millisecond
	WritesPerRound = 10
	RetryInterval  = 5 * time.Second
)

// Store is the subset of *Client that reads and writes DNSEndpoints.
type Store interface {
	Follow(ctx context.Context, observe Observer, report func(error))
	Write(ctx context.Context, hostname string, o *Object) error
}

// A Write replaces the DNSEndpoint of a hostname, or deletes it if Object is nil.
type Write struct {
	Hostname string
	Object   *Object
	Err      error // WriteAll sets it.
}

// WriteAll makes the writes of one round concurrently, and waits for their results.
func WriteAll(ctx context.Context, to Store, writes []*Write, log *slog.Logger) {
	var writing sync.WaitGroup
	for _, w := range writes {
		writing.Go(func() {
			w.Err = contain.Call(log, "writing a DNSEndpoint", func() error { return to.Write(ctx, w.Hostname, w.Object) })
		})
	}
	writing.Wait()
}
