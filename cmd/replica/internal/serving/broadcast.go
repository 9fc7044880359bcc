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

// Broadcaster sends uncommitted endpoints to the other replicas. At most one call to each replica is in flight. During
// that call, the newest update of each key waits in a queue.
type Broadcaster struct {
	pipe  *Pipeline
	group *group.Group

	mu       sync.Mutex
	outboxes map[string]*endpointOutbox // by replica
	wake     chan struct{}
}

type endpointOutbox struct {
	inFlight bool
	queued   map[store.Key]shard.EndpointUpdate
}

// NewBroadcaster returns a Broadcaster that serves endpoints through p, and sends them to the other members of g.
func NewBroadcaster(p *Pipeline, g *group.Group) *Broadcaster {
	return &Broadcaster{pipe: p, group: g, outboxes: map[string]*endpointOutbox{}, wake: make(chan struct{}, 1)}
}

// Send serves the endpoints of this replica's shards locally, and queues them for all other replicas.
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
		box := s.outboxes[id]
		if box == nil {
			box = &endpointOutbox{queued: map[store.Key]shard.EndpointUpdate{}}
			s.outboxes[id] = box
		}
		for _, a := range all {
			if old, ok := box.queued[a.Key]; !ok || a.Newer(old) {
				box.queued[a.Key] = a
			}
		}
	}
	s.mu.Unlock()
	loop.Notify(s.wake)
}

// Run delivers queued endpoints until ctx is done. It drops updates that cannot be delivered, because the shard's owner
// sends them again.
func (s *Broadcaster) Run(ctx context.Context) error {
	var calls sync.WaitGroup
	defer calls.Wait()
	for {
		for id, all := range s.takeSendableUpdates() {
			calls.Go(func() { s.deliver(ctx, id, all) })
		}
		select {
		case <-ctx.Done():
			return nil
		case <-s.wake:
		}
	}
}

// takeSendableUpdates dequeues the updates for replicas without a call in flight.
func (s *Broadcaster) takeSendableUpdates() map[string][]shard.EndpointUpdate {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[string][]shard.EndpointUpdate{}
	for id, box := range s.outboxes {
		if box.inFlight || len(box.queued) == 0 {
			continue
		}
		for _, a := range box.queued {
			out[id] = append(out[id], a)
		}
		clear(box.queued)
		box.inFlight = true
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
	s.outboxes[replica].inFlight = false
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
