package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/translate/login"
)

// Cache lifetimes of a provider's discovery document and of the signing keys for its ID tokens.
const (
	discoveryTTL          = 10 * time.Minute
	maxDiscoveryStaleness = 12 * time.Hour
)

// discoveryDocument is a provider's discovery document.
type discoveryDocument struct {
	Issuer        string   `json:"issuer"`
	Authorization string   `json:"authorization_endpoint"`
	Token         string   `json:"token_endpoint"`
	Keys          string   `json:"jwks_uri"`
	UserInfo      string   `json:"userinfo_endpoint"`
	EndSession    string   `json:"end_session_endpoint"`
	Revocation    string   `json:"revocation_endpoint"`
	AuthMethods   []string `json:"token_endpoint_auth_methods_supported"`
}

func (c *oidcClient) cachedDiscoveryDocument(ctx context.Context) (*discoveryDocument, error) {
	return c.discoveryCache.get(ctx, fetchSource[*discoveryDocument]{refreshAfter: discoveryTTL,
		maxAge: maxDiscoveryStaleness,
		now:    c.providers.now,
		fetch: func(ctx context.Context) (*discoveryDocument, error) {
			e, err := c.fetchDiscoveryDocument(ctx)
			if err != nil {
				c.warnRateLimited("the provider cannot be discovered: "+causeOf(err).Advice("issuer"), err)
			}
			return e, err
		}})
}

func (c *oidcClient) fetchDiscoveryDocument(ctx context.Context) (*discoveryDocument, error) {
	answer, err := getDocument(ctx, c.http, strings.TrimSuffix(c.Issuer, "/")+"/.well-known/openid-configuration")
	if err != nil {
		return nil, err
	}
	e := &discoveryDocument{}
	if json.Unmarshal(answer.body, e) != nil || e.Token == "" || e.Keys == "" {
		return nil, errors.New("the response is no discovery document")
	}
	if !c.isIssuer(e.Issuer) {
		return nil, fmt.Errorf("the provider calls itself %.200q", e.Issuer)
	}
	// Validate the authorization and logout URLs here. providerTransport validates only the URLs that the agent itself
	// requests, and these two are requested by browsers.
	for _, text := range []string{e.Authorization, cmp.Or(e.EndSession, c.Issuer)} {
		if u, err := url.Parse(text); err != nil || login.CheckURL(u, c.providers.allowLoopback) != nil {
			return nil, fmt.Errorf("the endpoint %q is no https URL of a provider", text)
		}
	}
	return e, nil
}

// isIssuer reports whether name is the provider's issuer URL. It ignores a trailing slash, because both spellings have
// the same discovery document.
func (c *oidcClient) isIssuer(name string) bool {
	return strings.TrimSuffix(name, "/") == strings.TrimSuffix(c.Issuer, "/")
}

// needsSecretInBody reports whether the client secret must be sent in the request body, because the provider does not
// support the default method, client_secret_basic.
func (e *discoveryDocument) needsSecretInBody() bool {
	return len(e.AuthMethods) > 0 && !slices.Contains(e.AuthMethods, "client_secret_basic")
}
