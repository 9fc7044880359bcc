package store

import "sync"

// subscription is an unbounded queue of events: a slow subscriber costs memory, but never loses an event and never
// blocks the log.
type subscription struct {
	mu     sync.Mutex
	queue  []Event
	wake   chan struct{}
	out    chan Event
	done   chan struct{}
	closed sync.Once
}

// ready is how many events a subscriber that has fallen behind can receive without blocking.
const ready = 1024

// Subscribe returns a channel that receives every event from now on, in order. The channel is closed by cancel, or when
// the store closes.
func (s *Store) Subscribe() (events <-chan Event, cancel func()) {
	sub := &subscription{wake: make(chan struct{}, 1), out: make(chan Event, ready), done: make(chan struct{})}
	s.mu.Lock()
	if s.subs == nil { // closed
		sub.close()
	} else {
		s.subs[sub] = true
	}
	s.mu.Unlock()
	go sub.pump()
	return sub.out, func() {
		s.mu.Lock()
		delete(s.subs, sub)
		s.mu.Unlock()
		sub.close()
	}
}

func (u *subscription) close() { u.closed.Do(func() { close(u.done) }) }

func (u *subscription) push(events []Event) {
	u.mu.Lock()
	u.queue = append(u.queue, events...)
	u.mu.Unlock()
	select {
	case u.wake <- struct{}{}:
	default:
	}
}

func (u *subscription) pump() {
	defer close(u.out)
	for {
		u.mu.Lock()
		batch := u.queue
		u.queue = nil
		u.mu.Unlock()
		for _, e := range batch {
			select {
			case u.out <- e:
			case <-u.done:
				return
			}
		}
		if len(batch) > 0 {
			continue
		}
		select {
		case <-u.wake:
		case <-u.done:
			return
		}
	}
}

// publish sends events to all subscribers. The caller must hold mu.
func (s *Store) publish(events []Event) {
	if len(events) == 0 {
		return
	}
	for sub := range s.subs {
		sub.push(events)
	}
	close(s.change)
	s.change = make(chan struct{})
}
