package agent

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/fleetgate/fleetgate/translate/jwks"
)

const (
	// keySetFresh is short, because Envoy does not say when a token has an unknown key.
	keySetFresh = 30 * time.Second
	keySetStale = 12 * time.Hour

	maxKeySets    = 10000
	maxKeySetSize = 16 << 10 // bytes that may remain after jwks.Filter
)

// keySetID includes the authorities, so that no policy gets keys from a server that only another one trusts.
type keySetID struct {
	url         string
	authorities [sha256.Size]byte
}

// serveKeys answers Envoy's request for a provider's keys. Nothing else of the provider's response is passed on.
func (p *providers) serveKeys(w http.ResponseWriter, r *http.Request) {
	keys, err := p.keySet(r.Context(), r.URL.Query().Get("url"), r.URL.Query().Get("ca"))
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	w.Header().Set("Content-Type", "application/jwk-set+json")
	_, _ = w.Write(keys)
}

func (p *providers) keySet(ctx context.Context, url, credentials string) ([]byte, error) {
	var authorities []byte
	if credentials != "" {
		s, err := p.credentials.await(ctx, credentials)
		if err != nil {
			return nil, err
		}
		authorities = s.data
	}
	return p.keys.of(keySetID{url, sha256.Sum256(authorities)}).get(ctx, source[[]byte]{
		fresh: keySetFresh, stale: keySetStale, now: p.now,
		fetch: func(ctx context.Context) ([]byte, error) {
			keys, err := p.fetchKeySet(ctx, url, authorities)
			if err != nil {
				p.log.Warn("the keys for tokens cannot be fetched: check keys.url of the AccessPolicy", "url", url,
					"err", err)
			}
			return keys, err
		}})
}

func (p *providers) fetchKeySet(ctx context.Context, url string, authorities []byte) ([]byte, error) {
	client, err := p.client(authorities)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the status is %d", resp.StatusCode)
	}
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, fmt.Errorf("reading at most %d bytes: %w", providerBody, err)
	}
	keys, err := jwks.Filter(body)
	switch {
	case errors.Is(err, jwks.ErrEmpty):
		return nil, fmt.Errorf("all keys are %w: the response %w", errWithdrawn, err)
	case err != nil:
		return nil, fmt.Errorf("the response %w", err)
	case len(keys) > maxKeySetSize:
		return nil, fmt.Errorf("the keys have %d bytes, the limit is %d", len(keys), maxKeySetSize)
	}
	return keys, nil
}
