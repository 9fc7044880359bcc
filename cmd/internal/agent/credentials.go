package agent

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// The agent and Envoy receive their parts of a change over separate xDS streams, and either may receive its part first.
// A replica waits only briefly for the agent, and replicas of earlier releases do not wait at all.
const (
	// maxStreamSkew is how long a request waits for credentials that Envoy already refers to. It is also how long
	// deleted credentials are kept for routes that Envoy has not replaced yet.
	maxStreamSkew = 5 * time.Second
	// maxWaitingRequests limits the number of requests that wait for credentials, to bound their memory.
	maxWaitingRequests = 1024
)

// Credentials holds the secrets of AccessPolicies, keyed by their SDS names. The zero value is empty.
type Credentials struct {
	mu          sync.Mutex
	secrets     map[string]*secret
	added       chan struct{} // closed when a secret is set; nil if no request is waiting
	lastDeleted string        // name of the most recently deleted secret
	cache       authCache

	waitingRequests atomic.Int32
	missSignal      chan struct{} // see misses; guarded by mu
}

// misses returns a channel that is signalled when a request starts to wait for missing credentials.
func (c *Credentials) misses() chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.missSignal == nil {
		c.missSignal = make(chan struct{}, 1)
	}
	return c.missSignal
}

// secret is one version of a set of credentials.
type secret struct {
	name, version string
	data          []byte
	deleted       bool      // guarded by Credentials.mu
	verified      *sync.Map // see passwordFile.verified; shared by all versions
	// slots and revoked belong to authCache. Credentials.mu guards them too.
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
		c.cache.revoke(old)
	}
	c.secrets[name] = next
	if c.added != nil {
		close(c.added)
		c.added = nil
	}
}

// Delete removes a secret after a delay of maxStreamSkew.
func (c *Credentials) Delete(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.secrets[name]
	if s == nil {
		return
	}
	s.deleted, c.lastDeleted = true, name
	time.AfterFunc(maxStreamSkew, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.secrets[name] == s {
			delete(c.secrets, name)
			c.cache.revoke(s)
		}
	})
}

// withAuthCache calls use with the authentication cache, while holding the lock.
func (c *Credentials) withAuthCache(use func(*authCache)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	use(&c.cache)
}

// versions returns the secret versions to report to a replica after a reconnect. A replica checks that it is not behind
// only if the client already holds a resource. So if all secrets were deleted, versions reports the last deleted name.
func (c *Credentials) versions() map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := map[string]string{}
	for name, s := range c.secrets {
		if !s.deleted {
			out[name] = s.version
		}
	}
	if len(out) == 0 && c.lastDeleted != "" {
		out[c.lastDeleted] = "deleted"
	}
	return out
}

// await returns the named secret, waiting up to maxStreamSkew for it to arrive.
func (c *Credentials) await(ctx context.Context, name string) (*secret, error) {
	s, added := c.lookup(name)
	if s != nil {
		return s, nil
	}
	select {
	case c.misses() <- struct{}{}:
	default:
	}
	ctx, cancel := context.WithTimeout(ctx, maxStreamSkew)
	defer cancel()
	defer c.waitingRequests.Add(-1)
	for room := c.waitingRequests.Add(1) <= maxWaitingRequests; room && ctx.Err() == nil; {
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

// lookup returns the named secret. If the secret is missing, lookup returns a channel that is closed when the next
// secret is set.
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

// parseOnce returns the parsed form of a secret. It calls parse only once per version, so the result may hold state
// that must not outlive the version.
func parseOnce[T any](s *secret, parse func([]byte) (T, error)) (T, error) {
	s.once.Do(func() { s.parsed, s.err = parse(s.data) })
	out, ok := s.parsed.(T)
	if !ok {
		return out, fmt.Errorf("the credentials are a %T", s.parsed)
	}
	return out, s.err
}
