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

// Protect gives a route one kind of policy, in the form of Fleetgate or of Envoy Gateway. It returns the header of a
// request that the policy admits. The kinds are:
//
//   - addresses, which admits every client by a list, and no-addresses, whose list has none of them
//   - limit, by address, which no study reaches, and low-limit, which admits one request an hour
//   - jwt, password and api-key
//   - bcrypt, which is password with that hash. Envoy Gateway knows only SHA-1, and gets that
func (g *Guards) Protect(ctx context.Context, r Route, kind string) (http.Header, error) {
	switch kind {
	case "addresses":
		return nil, g.SetAdmitted(ctx, r, true)
	case "no-addresses":
		return nil, g.SetAdmitted(ctx, r, false)
	case "limit":
		return nil, g.limit(ctx, r, limit, "Second")
	case "low-limit":
		return nil, g.limit(ctx, r, 1, "Hour")
	case "jwt":
		return g.requireToken(ctx, r)
	case "password", "bcrypt":
		return g.requirePassword(ctx, r, kind == "bcrypt" && !g.envoyGateway)
	case "api-key":
		return g.requireKey(ctx, r)
	}
	return nil, fmt.Errorf("there is no policy %q", kind)
}

// secure creates or changes the policy of a route, with the spec that suits the subject.
func (g *Guards) secure(ctx context.Context, r Route, ofFleetgate, ofEnvoyGateway fields) error {
	resource, kind, spec := accessPolicies, "AccessPolicy", ofFleetgate
	if g.envoyGateway {
		resource, kind, spec = securityPolicies, "SecurityPolicy", ofEnvoyGateway
	}
	if err := g.client.patch(ctx, r, resource, spec); !apierrors.IsNotFound(err) {
		return err
	}
	return g.create(ctx, r, resource, kind, spec)
}

// SetAdmitted gives a route a list of addresses that has either every client or none. It also works for a tenant of
// Contour.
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
	return g.secure(ctx, r, fields{"addresses": fields{"allow": ranges}},
		fields{"authorization": fields{"defaultAction": "Deny", "rules": []any{rule}}})
}

func (g *Guards) limit(ctx context.Context, r Route, requests int, per string) error {
	if !g.envoyGateway {
		return g.create(ctx, r, accessPolicies, "AccessPolicy", fields{"rateLimits": limitByAddress(requests, per)})
	}
	rule := fields{"limit": fields{"requests": requests, "unit": per},
		"clientSelectors": []any{fields{"sourceCIDR": fields{"type": "Distinct", "value": "0.0.0.0/0"}}}}
	return g.create(ctx, r, backendPolicies, "BackendTrafficPolicy",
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
	resource, kind, spec := g.login(audience)
	return http.Header{"Authorization": {"Bearer " + token}}, g.create(ctx, r, resource, kind, spec)
}

func (g *Guards) requirePassword(ctx context.Context, r Route, slow bool) (http.Header, error) {
	password, key := rand.Text(), "auth"
	if g.envoyGateway {
		key = ".htpasswd"
	}
	sum := sha1.Sum([]byte(password)) //nolint:gosec // See the import.
	hash := []byte("{SHA}" + base64.StdEncoding.EncodeToString(sum[:]))
	var err error
	if slow {
		hash, err = bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
	}
	if err == nil {
		err = g.createSecret(ctx, r, key, "user:"+string(hash))
	}
	if err != nil {
		return nil, err
	}
	header := http.Header{"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte("user:"+password))}}
	secret := fields{"name": r.Name}
	return header, g.secure(ctx, r, fields{"authentication": fields{"basic": fields{"secretRef": secret}}},
		fields{"basicAuth": fields{"users": secret}})
}

func (g *Guards) requireKey(ctx context.Context, r Route) (http.Header, error) {
	const name = "X-Api-Key"
	key := rand.Text()
	if err := g.createSecret(ctx, r, "client", key); err != nil {
		return nil, err
	}
	secret := fields{"name": r.Name}
	ours := fields{"secretRef": secret, "from": []any{fields{"header": name}}}
	theirs := fields{"credentialRefs": []any{secret}, "extractFrom": []any{fields{"headers": []any{name}}}}
	return http.Header{name: {key}}, g.secure(ctx, r, fields{"authentication": fields{"apiKey": ours}},
		fields{"apiKeyAuth": theirs})
}

// createSecret creates a Secret with the name of a route.
func (g *Guards) createSecret(ctx context.Context, r Route, key, value string) error {
	o := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: r.Name}, StringData: map[string]string{key: value}}
	g.client.mark(o)
	if _, err := g.client.Core.CoreV1().Secrets(r.Namespace).Create(ctx, o, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("creating a Secret: %w", err)
	}
	return nil
}
