package serving

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/shard"
)

// EndpointsCall is the name of the call between replicas that carries uncommitted endpoints.
const EndpointsCall = "endpoints"

// Broadcaster sends uncommitted endpoints to the other replicas. Each replica has at most one call in flight. Meanwhile
// the newest update of each key waits.
type Broadcaster struct {
	pipe  *Pipeline
	group *group.Group

	mu    sync.Mutex
	boxes map[string]*outbox // by replica
	wake  chan struct{}
}

type outbox struct {
	busy    bool
	waiting map[store.Key]shard.EndpointUpdate
}

// NewBroadcaster returns a Broadcaster for the replica that has this pipeline and this member of the group.
func NewBroadcaster(p *Pipeline, g *group.Group) *Broadcaster {
	return &Broadcaster{pipe: p, group: g, boxes: map[string]*outbox{}, wake: make(chan struct{}, 1)}
}

// Send serves endpoints of this replica's shards, here and on all other replicas.
func (s *Broadcaster) Send(all []shard.EndpointUpdate) {
	s.pipe.TakeUncommitted(all)
	var others []string
	for _, m := range s.group.Members() {
		if m.ID != s.group.ID() {
			others = append(others, m.ID)
		}
	}
	s.enqueue(others, all)
}

// enqueue queues endpoints for replicas. It does not block.
func (s *Broadcaster) enqueue(replicas []string, all []shard.EndpointUpdate) {
	s.mu.Lock()
	for _, id := range replicas {
		box := s.boxes[id]
		if box == nil {
			box = &outbox{waiting: map[store.Key]shard.EndpointUpdate{}}
			s.boxes[id] = box
		}
		for _, a := range all {
			if old, ok := box.waiting[a.Key]; !ok || a.Newer(old) {
				box.waiting[a.Key] = a
			}
		}
	}
	s.mu.Unlock()
	loop.Notify(s.wake)
}

// Run delivers queued endpoints until ctx is done. It drops what cannot be delivered, because the owner sends that
// again.
func (s *Broadcaster) Run(ctx context.Context) error {
	var calls sync.WaitGroup
	defer calls.Wait()
	for {
		for id, all := range s.ready() {
			calls.Go(func() { s.deliver(ctx, id, all) })
		}
		select {
		case <-ctx.Done():
			return nil
		case <-s.wake:
		}
	}
}

// ready dequeues the updates for replicas without a call in flight.
func (s *Broadcaster) ready() map[string][]shard.EndpointUpdate {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[string][]shard.EndpointUpdate{}
	for id, box := range s.boxes {
		if box.busy || len(box.waiting) == 0 {
			continue
		}
		for _, a := range box.waiting {
			out[id] = append(out[id], a)
		}
		clear(box.waiting)
		box.busy = true
	}
	return out
}

func (s *Broadcaster) deliver(ctx context.Context, replica string, all []shard.EndpointUpdate) {
	body, err := json.Marshal(all)
	if err == nil {
		cctx, cancel := context.WithTimeout(ctx, time.Second)
		_, err = s.group.Call(cctx, replica, EndpointsCall, body)
		cancel()
	}
	if err != nil {
		s.pipe.log.Debug("endpoints did not reach a replica, resending until they are committed", "replica",
			replica, "err", err)
	}
	s.mu.Lock()
	s.boxes[replica].busy = false
	s.mu.Unlock()
	loop.Notify(s.wake)
}

// HandleEndpoints answers EndpointsCall.
func (p *Pipeline) HandleEndpoints(_ context.Context, _ string, body []byte) ([]byte, error) {
	var all []shard.EndpointUpdate
	if err := json.Unmarshal(body, &all); err != nil {
		return nil, fmt.Errorf("decoding uncommitted endpoints: %w", err)
	}
	p.TakeUncommitted(all)
	return nil, nil
}
