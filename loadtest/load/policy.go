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

// These are the policy resources that a run can create.
var (
	accessPolicies = schema.GroupVersionResource{Group: "fleetgate.io", Version: "v1alpha1",
		Resource: "accesspolicies"}
	securityPolicies = schema.GroupVersionResource{Group: envoyGatewayGroup, Version: "v1alpha1",
		Resource: "securitypolicies"}
	backendPolicies = schema.GroupVersionResource{Group: envoyGatewayGroup, Version: "v1alpha1",
		Resource: "backendtrafficpolicies"}
)

const (
	envoyGatewayGroup = "gateway.envoyproxy.io"
	tokenIssuer       = "https://login.loadtest.example"
	// unreachableRateLimit is a per-address limit in requests per second that is so high that no study reaches it.
	unreachableRateLimit = 100_000
)

// Guards creates the policies that protect routes, in the API of either Fleetgate or Envoy Gateway.
type Guards struct {
	client          *Client
	forEnvoyGateway bool
	keysConfigMap   string // the name of the ConfigMap that holds the JWKS
	signer          jose.Signer
}

// NewGuards generates a key for signing JWTs, creates a ConfigMap with the public key, and returns Guards that use the
// key.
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
	return &Guards{client: a, forEnvoyGateway: forEnvoyGateway, keysConfigMap: o.Name, signer: signer}, nil
}

// Token returns a signed JWT for an audience.
func (g *Guards) Token(audience string) (string, error) {
	return jwt.Signed(g.signer).Claims(jwt.Claims{Issuer: tokenIssuer, Subject: "loadtest",
		Audience: []string{audience},
		Expiry:   jwt.NewNumericDate(time.Now().Add(24 * time.Hour))}).Serialize()
}

// Create creates the policies that make a route require a JWT for an audience, and that give it a rate limit.
func (g *Guards) Create(ctx context.Context, r Route, audience string) error {
	resource, kind, spec := g.jwtPolicy(audience)
	if !g.forEnvoyGateway {
		spec["rateLimits"] = limitByAddress(unreachableRateLimit, "Second")
		return g.createPolicy(ctx, r, resource, kind, spec)
	}
	return errors.Join(g.createPolicy(ctx, r, resource, kind, spec),
		g.createRateLimit(ctx, r, unreachableRateLimit, "Second"))
}

// SetAudience changes the JWT audience that a route accepts.
func (g *Guards) SetAudience(ctx context.Context, r Route, audience string) error {
	resource, _, spec := g.jwtPolicy(audience)
	return g.client.patch(ctx, r, resource, spec)
}

// jwtPolicy returns the resource, kind and partial spec of a policy that requires a JWT for an audience.
func (g *Guards) jwtPolicy(audience string) (_ schema.GroupVersionResource, kind string, spec fields) {
	provider := fields{"issuer": tokenIssuer, "audiences": []any{audience}}
	if !g.forEnvoyGateway {
		provider["keys"] = fields{"configMapRef": fields{"name": g.keysConfigMap}}
		return accessPolicies, "AccessPolicy", fields{"authentication": fields{"jwt": provider}}
	}
	provider["name"] = "loadtest"
	provider["localJWKS"] = fields{"type": "ValueRef",
		"valueRef": fields{"group": "", "kind": "ConfigMap", "name": g.keysConfigMap}}
	return securityPolicies, "SecurityPolicy", fields{"jwt": fields{"providers": []any{provider}}}
}

func (g *Guards) createPolicy(ctx context.Context, r Route, resource schema.GroupVersionResource, kind string,
	spec fields) error {
	spec["targetRefs"] = []any{fields{"group": gatewayv1.GroupName, "kind": "HTTPRoute", "name": r.Name}}
	return g.client.createCustom(ctx, r, resource, kind, spec)
}
