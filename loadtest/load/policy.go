// SPDX-License-Identifier: Apache-2.0

package load

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// The policies that a run can create.
var (
	accessPolicies = schema.GroupVersionResource{Group: "fleetgate.io", Version: "v1alpha1",
		Resource: "accesspolicies"}
	securityPolicies = schema.GroupVersionResource{Group: envoyGateway, Version: "v1alpha1",
		Resource: "securitypolicies"}
	backendPolicies = schema.GroupVersionResource{Group: envoyGateway, Version: "v1alpha1",
		Resource: "backendtrafficpolicies"}
)

const (
	envoyGateway = "gateway.envoyproxy.io"
	tokenIssuer  = "https://login.loadtest.example"
	// limit is the number of requests a second that a route admits from each address. No study reaches it.
	limit = 100_000
)

// Guards protects routes with the policies of Fleetgate or of Envoy Gateway.
type Guards struct {
	client       *Client
	envoyGateway bool
	keys         string // the name of the ConfigMap
	signer       jose.Signer
}

// NewGuards creates the ConfigMap with the key of the tokens.
func (a *Client) NewGuards(ctx context.Context, forEnvoyGateway bool) (*Guards, error) {
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}
	key := jose.JSONWebKey{Key: private, KeyID: "loadtest", Algorithm: string(jose.RS256), Use: "sig"}
	signer, errSigner := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: key}, nil)
	set, errSet := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key.Public()}})
	if err := errors.Join(errSigner, errSet); err != nil {
		return nil, err
	}
	o := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: a.name(a.next())},
		Data: map[string]string{"jwks": string(set)}}
	a.mark(o)
	if _, err := a.Core.CoreV1().ConfigMaps(a.Target.Namespace).Create(ctx, o, metav1.CreateOptions{}); err != nil {
		return nil, fmt.Errorf("creating a ConfigMap: %w", err)
	}
	return &Guards{client: a, envoyGateway: forEnvoyGateway, keys: o.Name, signer: signer}, nil
}

// Token returns a token for an audience.
func (g *Guards) Token(audience string) (string, error) {
	return jwt.Signed(g.signer).Claims(jwt.Claims{Issuer: tokenIssuer, Subject: "loadtest",
		Audience: []string{audience},
		Expiry:   jwt.NewNumericDate(time.Now().Add(24 * time.Hour))}).Serialize()
}

// Create creates the policies of a route, which admit tokens for an audience.
func (g *Guards) Create(ctx context.Context, r Route, audience string) error {
	resource, kind, spec := g.login(audience)
	if !g.envoyGateway {
		spec["rateLimits"] = limitByAddress(limit, "Second")
		return g.create(ctx, r, resource, kind, spec)
	}
	return errors.Join(g.create(ctx, r, resource, kind, spec), g.limit(ctx, r, limit, "Second"))
}

// SetAudience changes the audience that a route admits.
func (g *Guards) SetAudience(ctx context.Context, r Route, audience string) error {
	resource, _, spec := g.login(audience)
	return g.client.patch(ctx, r, resource, spec)
}

// login returns the part of a policy that requires a token.
func (g *Guards) login(audience string) (_ schema.GroupVersionResource, kind string, spec fields) {
	provider := fields{"issuer": tokenIssuer, "audiences": []any{audience}}
	if !g.envoyGateway {
		provider["keys"] = fields{"configMapRef": fields{"name": g.keys}}
		return accessPolicies, "AccessPolicy", fields{"authentication": fields{"jwt": provider}}
	}
	provider["name"] = "loadtest"
	provider["localJWKS"] = fields{"type": "ValueRef",
		"valueRef": fields{"group": "", "kind": "ConfigMap", "name": g.keys}}
	return securityPolicies, "SecurityPolicy", fields{"jwt": fields{"providers": []any{provider}}}
}

func (g *Guards) create(ctx context.Context, r Route, resource schema.GroupVersionResource, kind string,
	spec fields) error {
	spec["targetRefs"] = []any{fields{"group": gatewayv1.GroupName, "kind": "HTTPRoute", "name": r.Name}}
	return g.client.create(ctx, r, resource, kind, spec)
}
