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

// A Body refers to a request body that is too large to send in one call. The receiving replica fetches it in chunks.
type Body struct{ Replica, ID string }

// readChunkCall returns the next chunk of a Body. An empty chunk marks the end.
const readChunkCall call.Call[chunkRequest, []byte] = "relayed-body"

const bodyChunkBytes = 1 << 20

type chunkRequest struct {
	ID     string
	Offset int64
}

// sharedBody is the state of a Body on the replica that holds its content.
type sharedBody struct {
	mu     sync.Mutex
	reader io.Reader // reader is nil once the request has ended.
	offset int64
}

var errRequestEnded = errors.New("the request has ended, or a part of its body was lost")

// Handle registers the handler that serves chunks to OpenBody on other replicas.
func (r *Relay) Handle(m call.Mux) { readChunkCall.Handle(m, r.readChunk) }

// ShareBody lets other replicas read a request body, until the caller calls the returned function.
func (r *Relay) ShareBody(from io.Reader) (_ Body, end func()) {
	id, l := rand.Text(), &sharedBody{reader: from}
	r.sharedBodies.Store(id, l)
	return Body{r.Self, id}, func() {
		r.sharedBodies.Delete(id)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.reader = nil
	}
}

func (r *Relay) readChunk(_ context.Context, q chunkRequest) ([]byte, error) {
	found, _ := r.sharedBodies.Load(q.ID)
	l, ok := found.(*sharedBody)
	if !ok {
		return nil, errRequestEnded
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reader == nil || l.offset != q.Offset {
		return nil, errRequestEnded
	}
	data, err := io.ReadAll(io.LimitReader(l.reader, bodyChunkBytes))
	l.offset += int64(len(data))
	return data, err
}

// OpenBody returns a reader that fetches the content of b from the replica that holds it.
func (r *Relay) OpenBody(ctx context.Context, b Body) io.Reader {
	return &remoteBody{fetch: func(offset int64) ([]byte, error) {
		return readChunkCall.Ask(ctx, r.Group, b.Replica, chunkRequest{b.ID, offset})
	}}
}

type remoteBody struct {
	fetch    func(offset int64) ([]byte, error)
	buffered []byte
	offset   int64
}

// Read implements io.Reader.
func (b *remoteBody) Read(p []byte) (n int, err error) {
	if len(b.buffered) == 0 {
		if b.buffered, err = b.fetch(b.offset); err != nil {
			return 0, err
		}
		if len(b.buffered) == 0 {
			return 0, io.EOF
		}
		b.offset += int64(len(b.buffered))
	}
	n = copy(p, b.buffered)
	b.buffered = b.buffered[n:]
	return n, nil
}
