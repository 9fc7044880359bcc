package agent

import (
	"context"
	"fmt"
	"sync"
)

// Credentials holds the secrets of AccessPolicies by their names in SDS. The zero value is empty.
type Credentials struct {
	mu      sync.RWMutex
	secrets map[string]*secret
}

// secret is one version of some credentials.
type secret struct {
	version string
	data    []byte

	once   sync.Once
	parsed any
	err    error
}

// Set adds or replaces a secret.
func (c *Credentials) Set(name, version string, data []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.secrets == nil {
		c.secrets = map[string]*secret{}
	}
	c.secrets[name] = &secret{version: version, data: data}
}

// Delete removes a secret.
func (c *Credentials) Delete(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.secrets, name)
}

// await returns a secret for a request.
func (c *Credentials) await(_ context.Context, name string) (*secret, error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if s := c.secrets[name]; s != nil {
		return s, nil
	}
	return nil, fmt.Errorf("no replica has sent the credentials %s", name)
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
