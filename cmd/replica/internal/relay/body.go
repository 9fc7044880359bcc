// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"sync"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
)

// A Body names the body of a request that is too large for a call. Its reader fetches it in chunks.
type Body struct{ Replica, ID string }

// chunkCall returns the next chunk of a Body, which is empty at its end.
const chunkCall call.Call[chunkRequest, []byte] = "relayed-body"

const chunkSize = 1 << 20

type chunkRequest struct {
	ID     string
	Offset int64
}

// loan is a Body on the replica that has it.
type loan struct {
	mu     sync.Mutex
	from   io.Reader // from is nil once the request has ended.
	offset int64
}

var errEnded = errors.New("the request has ended, or a part of its body was lost")

// Handle registers the handler that Open needs.
func (r *Relay) Handle(m call.Mux) { chunkCall.Handle(m, r.chunk) }

// Lend lets other replicas read a body until end is called.
func (r *Relay) Lend(from io.Reader) (_ Body, end func()) {
	id, l := rand.Text(), &loan{from: from}
	r.bodies.Store(id, l)
	return Body{r.Self, id}, func() {
		r.bodies.Delete(id)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.from = nil
	}
}

func (r *Relay) chunk(_ context.Context, q chunkRequest) ([]byte, error) {
	found, _ := r.bodies.Load(q.ID)
	l, ok := found.(*loan)
	if !ok {
		return nil, errEnded
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.from == nil || l.offset != q.Offset {
		return nil, errEnded
	}
	data, err := io.ReadAll(io.LimitReader(l.from, chunkSize))
	l.offset += int64(len(data))
	return data, err
}

// Open returns the content of a Body.
func (r *Relay) Open(ctx context.Context, b Body) io.Reader {
	return &borrowed{fetch: func(offset int64) ([]byte, error) {
		return chunkCall.Ask(ctx, r.Group, b.Replica, chunkRequest{b.ID, offset})
	}}
}

type borrowed struct {
	fetch  func(offset int64) ([]byte, error)
	rest   []byte
	offset int64
}

// Read implements io.Reader.
func (b *borrowed) Read(p []byte) (n int, err error) {
	if len(b.rest) == 0 {
		if b.rest, err = b.fetch(b.offset); err != nil {
			return 0, err
		}
		if len(b.rest) == 0 {
			return 0, io.EOF
		}
		b.offset += int64(len(b.rest))
	}
	n = copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}
