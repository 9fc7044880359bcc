package agent

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// When a change affects both, the agent receives the credentials and Envoy receives the routes, over separate xDS
// streams. Either may receive its update first: a replica delays Envoy's update only briefly for the agent's ACK, and
// replicas of earlier releases do not delay it at all.
const (
	// maxStreamSkew is how long a request waits for credentials that Envoy already refers to. It is also how long
	// deleted credentials are kept for routes that Envoy has not replaced yet.
	maxStreamSkew = 5 * time.Second
	// maxWaitingRequests limits the number of requests that wait for credentials, to bound their memory.
	maxWaitingRequests = 1024
)

// Credentials holds the secrets of AccessPolicies, keyed by their SDS names. The zero value is empty.
type Credentials struct {
	mu              sync.Mutex
	secrets         map[string]*secret
	secretAdded     chan struct{} // closed when a secret is set; nil if no request is waiting
	lastDeletedName string        // name of the most recently deleted secret
	cache           authCache

	waitingRequests atomic.Int32
	missSignal      chan struct{} // signalled when a request waits for missing credentials; guarded by mu
}

// missingCredentialsSignal returns a channel that is signalled when a request starts to wait for missing credentials.
func (c *Credentials) missingCredentialsSignal() chan struct{} {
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
	// cacheSlots holds the authCache slots with results for this version. revoked means that no more of its results may
	// be cached. Credentials.mu guards both.
	cacheSlots map[uint16]struct{}
	revoked    bool

	once     sync.Once
	parsed   any
	parseErr error
}

// namespacePrefix returns the secret's name up to and including its last slash. All credentials from one Kubernetes
// namespace share this prefix.
func (s *secret) namespacePrefix() string { return s.name[:strings.LastIndex(s.name, "/")+1] }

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
	if c.secretAdded != nil {
		close(c.secretAdded)
		c.secretAdded = nil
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
	s.deleted, c.lastDeletedName = true, name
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

// versions returns the secret versions to report to a replica after a reconnect. A replica that is behind could send
// deleted secrets again, and it checks whether it is behind only if the client reports at least one resource. So if all
// secrets were deleted, versions reports the last deleted name.
func (c *Credentials) versions() map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := map[string]string{}
	for name, s := range c.secrets {
		if !s.deleted {
			out[name] = s.version
		}
	}
	if len(out) == 0 && c.lastDeletedName != "" {
		out[c.lastDeletedName] = "deleted"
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
	case c.missingCredentialsSignal() <- struct{}{}:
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
	if c.secretAdded == nil {
		c.secretAdded = make(chan struct{})
	}
	return nil, c.secretAdded
}

// parseOnce returns the parsed form of a secret. It calls parse only once per version of the secret, and all callers
// share the result. So the result can hold state that must be discarded when the secret changes.
func parseOnce[T any](s *secret, parse func([]byte) (T, error)) (T, error) {
	s.once.Do(func() { s.parsed, s.parseErr = parse(s.data) })
	out, ok := s.parsed.(T)
	if !ok {
		return out, fmt.Errorf("the credentials are a %T", s.parsed)
	}
	return out, s.parseErr
}
