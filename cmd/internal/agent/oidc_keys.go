package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
)

// signatureAlgorithms lists the accepted algorithms, which all use public keys.
var signatureAlgorithms = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384,
	jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA}

// signingKeys returns the provider's signing keys, from the cache if possible.
func (c *oidcClient) signingKeys(ctx context.Context, e *discoveryDocument) ([]jose.JSONWebKey, error) {
	return c.signingKeyCache.get(ctx, fetchSource[[]jose.JSONWebKey]{refreshAfter: discoveryTTL,
		maxAge: maxDiscoveryStaleness,
		now:    c.providers.now,
		fetch:  func(ctx context.Context) ([]jose.JSONWebKey, error) { return c.fetchSigningKeys(ctx, e) }})
}

func (c *oidcClient) fetchSigningKeys(ctx context.Context, e *discoveryDocument) (keys []jose.JSONWebKey, _ error) {
	answer, err := getDocument(ctx, c.http, e.Keys)
	if err != nil {
		return nil, fmt.Errorf("fetching the keys: %w", err)
	}
	var set struct{ Keys []json.RawMessage }
	_ = json.Unmarshal(answer.body, &set) // An invalid response yields no keys.
	for _, raw := range set.Keys {
		if key := (jose.JSONWebKey{}); key.UnmarshalJSON(raw) == nil && key.IsPublic() {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("fetching the keys: the response has none")
	}
	return keys, nil
}

// verifySignature verifies a signed token and returns its payload. If no cached key verifies the token, the provider's
// keys are fetched again (OpenID Connect Core, 10.1.1). The token comes directly from the provider, so an attacker
// cannot trigger that fetch with a forged token.
func (c *oidcClient) verifySignature(ctx context.Context, e *discoveryDocument, token string) ([]byte, error) {
	signed, err := jose.ParseSignedCompact(token, signatureAlgorithms)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errLoginRefused, err)
	}
	id := signed.Signatures[0].Header.KeyID
	isNamed := func(key jose.JSONWebKey) bool { return id == "" || key.KeyID == id }
	keys, err := c.signingKeys(ctx, e)
	for fresh := false; err == nil; fresh = true {
		for _, key := range keys {
			if !isNamed(key) {
				continue
			}
			if payload, err := signed.Verify(key); err == nil {
				return payload, nil
			}
		}
		switch {
		case fresh && slices.ContainsFunc(keys, isNamed):
			return nil, fmt.Errorf("%w: the signature is wrong", errLoginRefused)
		case fresh:
			return nil, fmt.Errorf("the provider has not published the key %.80q yet", id)
		}
		if keys, err = c.fetchSigningKeys(ctx, e); err == nil {
			c.signingKeyCache.set(keys, c.providers.now())
		}
	}
	return nil, err
}

// verifyIDToken verifies and parses an ID token. It returns nil if token is empty.
func (c *oidcClient) verifyIDToken(ctx context.Context, e *discoveryDocument, token string) (*oidc.IDToken, error) {
	if token == "" {
		return nil, nil
	}
	// The oidc library's error would not distinguish a failed key fetch from an invalid signature. So the signature is
	// verified here, and the library gets the verified payload.
	payload, err := c.verifySignature(ctx, e, token)
	if err != nil {
		return nil, fmt.Errorf("checking the ID token: %w", err)
	}
	config := &oidc.Config{ClientID: c.ID}
	for _, algorithm := range signatureAlgorithms {
		config.SupportedSigningAlgs = append(config.SupportedSigningAlgs, string(algorithm))
	}
	id, err := oidc.NewVerifier(e.Issuer, verifiedPayload(payload), config).Verify(ctx, token)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errLoginRefused, err)
	}
	return id, nil
}

// verifiedPayload is an oidc.KeySet for one token whose signature is already verified.
type verifiedPayload []byte

func (p verifiedPayload) VerifySignature(context.Context, string) ([]byte, error) { return p, nil }
