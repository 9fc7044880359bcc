package agent

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"time"

	"github.com/fleetgate/fleetgate/translate/jwks"
)

const (
	// The TTLs are short, because only periodic fetches reveal a provider's new key: Envoy does not tell the agent when
	// a token is signed with an unknown key.
	defaultKeySetTTL = 5 * time.Second
	longKeySetTTL    = 30 * time.Second
	// longTTLMaxAgeThreshold is compared with the Cache-Control max-age of a provider's key set. If max-age is greater,
	// the provider is trusted to publish each key before signing with it, and the key set is cached for longKeySetTTL.
	// An equal max-age is not enough, because Dex sends exactly this value, yet signs with a new key immediately.
	longTTLMaxAgeThreshold = 10 * time.Minute
	maxKeySetStaleness     = 12 * time.Hour

	maxKeySets    = 10000
	maxKeySetSize = 16 << 10 // in bytes, after jwks.Filter
)

// cachedKeySet is a provider's JSON Web Key Set, filtered for Envoy.
type keySet struct {
	keys []byte
	ttl  time.Duration // age at which the keys are fetched again
}

// keySetID is the cache key of a JSON Web Key Set. It includes a hash of the CA certificates that the policy trusts, so
// that a policy never gets a set from a server that only another policy trusts.
type keySetID struct {
	url    string
	caHash [sha256.Size]byte
}

// serveJWKS answers Envoy's request for a provider's JWKS. Only the keys in the provider's response are passed on to
// Envoy.
func (p *identityProviders) serveJWKS(w http.ResponseWriter, r *http.Request) {
	keys, err := p.cachedKeySet(r.Context(), r.URL.Query().Get("url"), r.URL.Query().Get("ca"))
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	w.Header().Set("Content-Type", "application/jwk-set+json")
	_, _ = w.Write(keys)
}

func (p *identityProviders) cachedKeySet(ctx context.Context, url, caSecretName string) ([]byte, error) {
	var authorities []byte
	if caSecretName != "" {
		s, err := p.credentials.await(ctx, caSecretName)
		if err != nil {
			return nil, err
		}
		authorities = s.data
	}
	id := keySetID{url, sha256.Sum256(authorities)}
	entry := p.keySets.entry(id)
	fresh := max(entry.lastValue().ttl, defaultKeySetTTL)
	set, err := entry.get(ctx, fetchSource[keySet]{refreshAfter: fresh, maxAge: maxKeySetStaleness, now: p.now,
		fetch: func(ctx context.Context) (keySet, error) {
			set, err := p.fetchKeySet(ctx, url, authorities)
			p.health.noteKeySet(id, err, p.now())
			if err != nil {
				p.log.Warn("the keys for tokens cannot be fetched: "+causeOf(err).Advice("keys.url"), "url", url,
					"err", err)
			}
			return set, err
		}})
	return set.keys, err
}

func (p *identityProviders) fetchKeySet(ctx context.Context, url string, authorities []byte) (keySet, error) {
	client, err := p.newHTTPClient(authorities)
	if err != nil {
		return keySet{}, err
	}
	answer, err := getDocument(ctx, client, url)
	if err != nil {
		return keySet{}, err
	}
	keys, err := jwks.Filter(answer.body)
	switch {
	case errors.Is(err, jwks.ErrEmpty):
		return keySet{}, fmt.Errorf("all keys are %w: the response %w", errCachedValueWithdrawn, err)
	case err != nil:
		return keySet{}, fmt.Errorf("the response %w", err)
	case len(keys) > maxKeySetSize:
		return keySet{}, fmt.Errorf("the keys have %d bytes, the limit is %d", len(keys), maxKeySetSize)
	}
	return keySet{keys, keySetTTL(answer.header)}, nil
}

var maxAgePattern = regexp.MustCompile(`\bmax-age=(\d+)`)

func keySetTTL(header http.Header) time.Duration {
	if match := maxAgePattern.FindStringSubmatch(header.Get("Cache-Control")); match != nil {
		if seconds, _ := strconv.ParseFloat(match[1], 64); seconds > longTTLMaxAgeThreshold.Seconds() {
			return longKeySetTTL
		}
	}
	return defaultKeySetTTL
}
