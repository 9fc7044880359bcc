// SPDX-License-Identifier: Apache-2.0

package load

import (
	"context"
	"crypto/rand"
	"crypto/sha1" //nolint:gosec // It is the only hash of passwords that Envoy Gateway knows.
	"encoding/base64"
	"fmt"
	"net/http"

	"golang.org/x/crypto/bcrypt"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Protect gives a route one kind of policy, in the API of either Fleetgate or Envoy Gateway. It returns the headers
// that a request needs to pass the policy. The kinds are:
//
//   - addresses, an allow list that contains every client, and no-addresses, an allow list that contains no client
//   - limit, a per-address rate limit that no study reaches, and low-limit, which allows one request per hour
//   - jwt, password and api-key
//   - bcrypt, which is password with a bcrypt hash; Envoy Gateway supports only SHA-1, so it gets SHA-1 instead
func (g *Guards) Protect(ctx context.Context, r Route, kind string) (http.Header, error) {
	switch kind {
	case "addresses":
		return nil, g.SetAdmitted(ctx, r, true)
	case "no-addresses":
		return nil, g.SetAdmitted(ctx, r, false)
	case "limit":
		return nil, g.createRateLimit(ctx, r, unreachableRateLimit, "Second")
	case "low-limit":
		return nil, g.createRateLimit(ctx, r, 1, "Hour")
	case "jwt":
		return g.requireToken(ctx, r)
	case "password", "bcrypt":
		return g.requirePassword(ctx, r, kind == "bcrypt" && !g.forEnvoyGateway)
	case "api-key":
		return g.requireKey(ctx, r)
	}
	return nil, fmt.Errorf("there is no policy %q", kind)
}

// applyPolicy creates or patches the policy of a route, with the spec for the control plane under test.
func (g *Guards) applyPolicy(ctx context.Context, r Route, fleetgateSpec, envoyGatewaySpec fields) error {
	resource, kind, spec := accessPolicies, "AccessPolicy", fleetgateSpec
	if g.forEnvoyGateway {
		resource, kind, spec = securityPolicies, "SecurityPolicy", envoyGatewaySpec
	}
	if err := g.client.patch(ctx, r, resource, spec); !apierrors.IsNotFound(err) {
		return err
	}
	return g.createPolicy(ctx, r, resource, kind, spec)
}

// SetAdmitted gives a route an address allow list that contains either every client or no client. It also works for
// Contour's HTTPProxies.
func (g *Guards) SetAdmitted(ctx context.Context, r Route, admitted bool) error {
	ranges := []any{"192.0.2.0/24"}
	if admitted {
		ranges = []any{"0.0.0.0/1", "128.0.0.0/1", "::/0"}
	}
	if g.client.isHTTPProxy(r) {
		for i, cidr := range ranges {
			ranges[i] = fields{"cidr": cidr, "source": "Peer"}
		}
		return g.client.patch(ctx, r, httpProxies, fields{"virtualhost": fields{"ipAllowPolicy": ranges}})
	}
	rule := fields{"action": "Allow", "principal": fields{"clientCIDRs": ranges}}
	return g.applyPolicy(ctx, r, fields{"addresses": fields{"allow": ranges}},
		fields{"authorization": fields{"defaultAction": "Deny", "rules": []any{rule}}})
}

func (g *Guards) createRateLimit(ctx context.Context, r Route, requests int, per string) error {
	if !g.forEnvoyGateway {
		return g.createPolicy(ctx, r, accessPolicies, "AccessPolicy", fields{"rateLimits": limitByAddress(requests, per)})
	}
	rule := fields{"limit": fields{"requests": requests, "unit": per},
		"clientSelectors": []any{fields{"sourceCIDR": fields{"type": "Distinct", "value": "0.0.0.0/0"}}}}
	return g.createPolicy(ctx, r, backendPolicies, "BackendTrafficPolicy",
		fields{"rateLimit": fields{"local": fields{"rules": []any{rule}}}})
}

func limitByAddress(requests int, per string) []any {
	return []any{fields{"requests": requests, "per": per, "by": fields{"type": "Address"}}}
}

func (g *Guards) requireToken(ctx context.Context, r Route) (http.Header, error) {
	const audience = "loadtest"
	token, err := g.Token(audience)
	if err != nil {
		return nil, err
	}
	resource, kind, spec := g.jwtPolicy(audience)
	return http.Header{"Authorization": {"Bearer " + token}}, g.createPolicy(ctx, r, resource, kind, spec)
}

func (g *Guards) requirePassword(ctx context.Context, r Route, useBcrypt bool) (http.Header, error) {
	password, key := rand.Text(), "auth"
	if g.forEnvoyGateway {
		key = ".htpasswd"
	}
	sum := sha1.Sum([]byte(password)) //nolint:gosec // See the import.
	hash := []byte("{SHA}" + base64.StdEncoding.EncodeToString(sum[:]))
	var err error
	if useBcrypt {
		hash, err = bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
	}
	if err == nil {
		err = g.createSecret(ctx, r, key, "user:"+string(hash))
	}
	if err != nil {
		return nil, err
	}
	header := http.Header{"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte("user:"+password))}}
	secret := fields{"name": credentialsOf(r)}
	return header, g.applyPolicy(ctx, r, fields{"authentication": fields{"basic": fields{"secretRef": secret}}},
		fields{"basicAuth": fields{"users": secret}})
}

func (g *Guards) requireKey(ctx context.Context, r Route) (http.Header, error) {
	const name = "X-Api-Key"
	key := rand.Text()
	if err := g.createSecret(ctx, r, "client", key); err != nil {
		return nil, err
	}
	secret := fields{"name": credentialsOf(r)}
	ours := fields{"secretRef": secret, "from": []any{fields{"header": name}}}
	theirs := fields{"credentialRefs": []any{secret}, "extractFrom": []any{fields{"headers": []any{name}}}}
	return http.Header{name: {key}}, g.applyPolicy(ctx, r, fields{"authentication": fields{"apiKey": ours}},
		fields{"apiKeyAuth": theirs})
}

// credentialsOf returns the name of the Secret that the policy of a route reads. A tenant has a certificate with the
// name of its route.
func credentialsOf(r Route) string { return r.Name + "-credentials" }

func (g *Guards) createSecret(ctx context.Context, r Route, key, value string) error {
	o := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: credentialsOf(r)},
		StringData: map[string]string{key: value}}
	g.client.mark(o)
	if _, err := g.client.Core.CoreV1().Secrets(r.Namespace).Create(ctx, o, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("creating a Secret: %w", err)
	}
	return nil
}
