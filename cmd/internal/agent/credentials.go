package agent

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A configuration change can affect both credentials and routes. The agent receives the credentials and Envoy receives
// the routes, over separate xDS streams. Either update may arrive first: a replica delays Envoy's update only briefly
// for the agent's ACK, and replicas of earlier releases do not delay it at all.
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
	secrets         map[string]*secretVersion
	secretAdded     chan struct{} // closed when a secret is set; nil if no request is waiting
	lastDeletedName string        // name of the most recently deleted secret
	cache           authCache

	waitingRequests    atomic.Int32
	missingCredentials chan struct{} // signalled when a request waits for missing credentials; guarded by mu
}

// missingCredentialsSignal returns a channel that is signalled when a request starts to wait for missing credentials.
func (c *Credentials) missingCredentialsSignal() chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.missingCredentials == nil {
		c.missingCredentials = make(chan struct{}, 1)
	}
	return c.missingCredentials
}

// secretVersion is one version of a set of credentials.
type secretVersion struct {
	name, version string
	data          []byte
	deleted       bool      // guarded by Credentials.mu
	verified      *sync.Map // see passwordFile.verified; shared by all versions
	// cacheSlots holds the authCache slots with successful checks against this version of the credentials. revoked
	// means that no further checks against this version may be cached. Credentials.mu guards both fields.
	cacheSlots map[uint16]struct{}
	revoked    bool

	once     sync.Once
	parsed   any
	parseErr error
}

// namespacePrefix returns the secret's name up to and including its last slash. All credentials from one Kubernetes
// namespace share this prefix.
func (s *secretVersion) namespacePrefix() string { return s.name[:strings.LastIndex(s.name, "/")+1] }

// Set adds or replaces a secret.
func (c *Credentials) Set(name, version string, data []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.secrets == nil {
		c.secrets = map[string]*secretVersion{}
	}
	next := &secretVersion{name: name, version: version, data: data, verified: &sync.Map{}}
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

// versionsToReport returns the secret versions to report to a replica after a reconnect. If all secrets were deleted,
// it reports the name of the secret that was deleted last.
//
// The result must not be empty in that case: a replica checks whether it is behind the agent only if the agent reports
// at least one resource, and a replica that is behind could send deleted secrets again.
func (c *Credentials) versionsToReport() map[string]string {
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
func (c *Credentials) await(ctx context.Context, name string) (*secretVersion, error) {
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
func (c *Credentials) lookup(name string) (*secretVersion, <-chan struct{}) {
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
func parseOnce[T any](s *secretVersion, parse func([]byte) (T, error)) (T, error) {
	s.once.Do(func() { s.parsed, s.parseErr = parse(s.data) })
	out, ok := s.parsed.(T)
	if !ok {
		return out, fmt.Errorf("the credentials are a %T", s.parsed)
	}
	return out, s.parseErr
}
