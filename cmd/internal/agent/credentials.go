package agent

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// The agent and Envoy get the parts of a change over different streams. A replica waits only briefly for the agent,
// and earlier releases not at all, so either may be first.
const (
	// skew is how long a request waits for credentials that Envoy already knows of, and how long deleted ones are left
	// for the routes that Envoy has yet to replace.
	skew = 5 * time.Second
	// maxAwaiting bounds the memory of the requests that wait.
	maxAwaiting = 1024
)

// Credentials holds the secrets of AccessPolicies by their names in SDS. The zero value is empty.
type Credentials struct {
	mu      sync.Mutex
	secrets map[string]*secret
	added   chan struct{} // closed when a secret is set; nil = no request waits
	deleted string        // the name that was deleted last
	tickets tickets

	awaiting atomic.Int32
	missed   chan struct{} // see misses; guarded by mu
}

// misses returns a channel that has a value after a request has begun to wait for credentials.
func (c *Credentials) misses() chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.missed == nil {
		c.missed = make(chan struct{}, 1)
	}
	return c.missed
}

// secret is one version of some credentials.
type secret struct {
	name, version string
	data          []byte
	deleted       bool      // guarded by Credentials.mu
	verified      *sync.Map // see passwords.verified; all versions share it
	// These are guarded by Credentials.mu too: see tickets.
	slots   map[uint16]struct{}
	revoked bool

	once   sync.Once
	parsed any
	err    error
}

// namespace returns the part of the name that all credentials of a tenant share.
func (s *secret) namespace() string { return s.name[:strings.LastIndex(s.name, "/")+1] }

// Set adds or replaces a secret.
func (c *Credentials) Set(name, version string, data []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.secrets == nil {
		c.secrets = map[string]*secret{}
	}
	next := &secret{name: name, version: version, data: data, verified: &sync.Map{}}
	if old := c.secrets[name]; old != nil {
		next.verified = old.verified
		c.tickets.revoke(old)
	}
	c.secrets[name] = next
	if c.added != nil {
		close(c.added)
		c.added = nil
	}
}

// Delete removes a secret after skew.
func (c *Credentials) Delete(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.secrets[name]
	if s == nil {
		return
	}
	s.deleted, c.deleted = true, name
	time.AfterFunc(skew, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.secrets[name] == s {
			delete(c.secrets, name)
			c.tickets.revoke(s)
		}
	})
}

// withTickets calls a function that uses the tickets.
func (c *Credentials) withTickets(use func(*tickets)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	use(&c.tickets)
}

// versions returns what to tell a replica after a reconnect. A replica makes sure that it is not behind only for a
// client that holds something, so an agent whose secrets were all deleted names one of them.
func (c *Credentials) versions() map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := map[string]string{}
	for name, s := range c.secrets {
		if !s.deleted {
			out[name] = s.version
		}
	}
	if len(out) == 0 && c.deleted != "" {
		out[c.deleted] = "deleted"
	}
	return out
}

// await returns a secret for a request.
func (c *Credentials) await(ctx context.Context, name string) (*secret, error) {
	s, added := c.lookup(name)
	if s != nil {
		return s, nil
	}
	select {
	case c.misses() <- struct{}{}:
	default:
	}
	ctx, cancel := context.WithTimeout(ctx, skew)
	defer cancel()
	defer c.awaiting.Add(-1)
	for room := c.awaiting.Add(1) <= maxAwaiting; room && ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-added:
		}
		s, added = c.lookup(name)
		if s != nil {
			return s, nil
		}
	}
	return nil, fmt.Errorf("no replica has sent the credentials %s", name)
}

// lookup returns a secret, or else a channel that is closed when it may have arrived.
func (c *Credentials) lookup(name string) (*secret, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.secrets[name]; s != nil {
		return s, nil
	}
	if c.added == nil {
		c.added = make(chan struct{})
	}
	return nil, c.added
}

// parsed returns what parse makes of a secret. It is called once for each version, so the result may hold state that
// must end with the version.
func parsed[T any](s *secret, parse func([]byte) (T, error)) (T, error) {
	s.once.Do(func() { s.parsed, s.err = parse(s.data) })
	out, ok := s.parsed.(T)
	if !ok {
		return out, fmt.Errorf("the credentials are a %T", s.parsed)
	}
	return out, s.err
}
