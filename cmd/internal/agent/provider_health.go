// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
)

const (
	// maxWatchedProviders limits each map of providerHealth.
	maxWatchedProviders = 1000
	// failureLifetime is how long a failed request is reported if no probe repeats it. The agent cannot tell whether a
	// policy still uses a key set, and needs a user to ask for tokens.
	failureLifetime = time.Minute
	// refusalLifetime is how long a refusal of the client is reported. Unlike an outage, it does not end by itself.
	refusalLifetime = 10 * time.Minute
)

// providerHealth knows which identity providers fail. An OIDC provider is probed after a request has depended on it,
// and then until it works, so a failure ends without another login. The zero value is ready for use.
type providerHealth struct {
	mu      sync.Mutex                // also guards the fields of the probes
	probes  map[string]*providerProbe // by the policy's NAMESPACE/NAME
	keySets map[keySetID]recentFailure
}

// providerProbe is the state of an OIDC provider that is not known to work.
type providerProbe struct {
	client  *oidcClient
	secret  *secretVersion // the credentials of client; the probe ends when they are replaced or deleted
	running bool
	cause   traffic.ProviderCause // empty until a probe has failed
}

// recentFailure is a failed request to a provider, with the time until which it is reported.
type recentFailure struct {
	cause traffic.ProviderCause
	until time.Time
}

// noteTokenResult records the result of a token request. A refused user shows that the provider works.
func (c *oidcClient) noteTokenResult(err error) {
	switch now := c.providers.now(); {
	case errors.Is(err, context.Canceled): // The browser has left, which says nothing about the provider.
	case errors.Is(err, errClientRefused):
		c.tokenFailure.Store(&recentFailure{traffic.ProviderRefusesClient, now.Add(refusalLifetime)})
	case isTransient(err):
		c.tokenFailure.Store(&recentFailure{traffic.ProviderNoTokens, now.Add(failureLifetime)})
	default:
		c.tokenFailure.Store(nil)
	}
}

// requestProbe makes the next call of failures probe the provider of the request's policy.
func (v *oidcRequest) requestProbe() {
	h := &v.client.providers.health
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.probes == nil {
		h.probes = map[string]*providerProbe{}
	}
	if old := h.probes[v.Policy]; (old == nil || old.client != v.client) && len(h.probes) < maxWatchedProviders {
		h.probes[v.Policy] = &providerProbe{client: v.client, secret: v.secret}
	}
}

// noteKeySet records the result of a fetch of a key set.
func (h *providerHealth) noteKeySet(id keySetID, err error, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.keySets == nil {
		h.keySets = map[keySetID]recentFailure{}
	}
	delete(h.keySets, id)
	if err != nil && len(h.keySets) < maxWatchedProviders {
		h.keySets[id] = recentFailure{causeOf(err), now.Add(failureLifetime)}
	}
}

// failures returns the providers that are known to fail, and starts the probes whose results the next call returns.
func (p *identityProviders) failures() (out []traffic.ProviderFailure) {
	h := &p.health
	h.mu.Lock()
	defer h.mu.Unlock()
	for policy, probe := range h.probes {
		if current, _ := p.credentials.lookup(probe.secret.name); current != probe.secret {
			delete(h.probes, policy)
			continue
		}
		if probe.cause != "" {
			out = append(out, traffic.ProviderFailure{Policy: policy, URL: probe.client.Issuer, Cause: probe.cause})
		}
		if !probe.running {
			probe.running = true
			go h.runProbe(policy, probe)
		}
	}
	for id, f := range h.keySets {
		if !p.now().Before(f.until) {
			delete(h.keySets, id)
		} else {
			out = append(out, traffic.ProviderFailure{URL: id.url, Cause: f.cause})
		}
	}
	return out
}

// runProbe fetches a provider's discovery document and keys, bypassing their caches.
func (h *providerHealth) runProbe(policy string, probe *providerProbe) {
	_, err := fetchRecoveringPanic(func(ctx context.Context) (any, error) {
		e, err := probe.client.fetchDiscoveryDocument(ctx)
		if err != nil {
			return nil, err
		}
		return probe.client.fetchSigningKeys(ctx, e)
	})
	cause := causeOf(err)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil && cause != probe.cause {
		probe.client.warnRateLimited("the provider fails: "+cause.Advice("issuer"), err)
	}
	if err != nil {
		probe.client.tokenFailure.Store(nil) // The outage explains it, so it must not outlast the outage.
	} else if f := probe.client.tokenFailure.Load(); f != nil && probe.client.providers.now().Before(f.until) {
		cause = f.cause
	}
	probe.running, probe.cause = false, cause
	if cause == "" && h.probes[policy] == probe {
		delete(h.probes, policy)
	}
}
