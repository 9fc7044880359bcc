// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

var tokenKinds = []*kind{
	{name: "expired-envoy-token", description: "an Envoy restarts with an expired token, but has its certificate",
		target: targetEnvoy, weight: 1, exemptions: []exemption{lostInRestart}, inject: func(f *fault) {
			f.restartEnvoy(f.a, func() { f.expireTokenFile(filepath.Join(f.a.dir, "token")) }, nil)
		}},
	{name: "expired-edge-token", description: "the edge replica's token expires, and it must reconnect",
		target: targetEdge, weight: 1, persistent: true, findingPattern: "edge", exemptions: []exemption{lateWithoutEdge},
		inject: func(f *fault) {
			f.expireTokenFile(filepath.Join(f.edges[0].dir, "token"))
			f.resetConnections(machine.ConnectionFlows(f.edges[0].Host, f.cluster.host, f.certBalancer.port)...)
		}},
	{name: "expired-cluster-token", description: "the token for the member cluster expires, and the watches end",
		target: targetGroup, weight: 1, persistent: true, findingPattern: "cluster|API server",
		exemptions: []exemption{{lateWithoutAPIServer.rule, (*rig).envoys, "until it is renewed"}},
		manualFix:  "renew the token", inject: func(f *fault) {
			_, token := f.expiredCopy(filepath.Join(f.a.dir, "token"))
			f.undoAtEnd(f.homeProxy.intercept(func(_ http.ResponseWriter, r *http.Request) bool {
				r.Header.Set("Authorization", "Bearer "+token)
				return false
			}), nil)
			f.homeProxy.endWatches("")
		}},
}

// expireTokenFile replaces a Pod's token by an expired copy until the faults end.
func (t *trial) expireTokenFile(file string) {
	valid, expired := t.expiredCopy(file)
	t.undoAtEnd(func() error { return atomicfile.Write(file, []byte(valid), 0o600) },
		atomicfile.Write(file, []byte(expired), 0o600))
}

// expiredCopy returns a Pod's token, and a copy that the API server refuses only because it has expired. An API server
// issues no token for less than ten minutes, so the study signs the copy with the key that it gave that server.
func (t *trial) expiredCopy(file string) (valid, expired string) {
	text, err := os.ReadFile(file)
	t.must(err)
	for _, left := range []time.Duration{time.Hour, -time.Hour} {
		expired, err = t.cluster.setTokenExpiry(string(text), time.Now().Add(left))
		t.must(err)
		var review struct{ Status struct{ Authenticated bool } }
		t.must(t.cluster.do(t.ctx, "POST", "/apis/authentication.k8s.io/v1/tokenreviews", fmt.Sprintf(
			`{apiVersion: authentication.k8s.io/v1, kind: TokenReview, spec: {token: %s, audiences: [%s]}}`, expired,
			fleet.Audience(clusterName)), &review))
		t.must(expect(review.Status.Authenticated == (left > 0), "the API server misjudges a token with %v left", left))
	}
	return string(text), expired
}

// setTokenExpiry signs a token of the cluster again, with a new expiry.
func (c *cluster) setTokenExpiry(token string, end time.Time) (string, error) {
	pair, errKey := tls.LoadX509KeyPair(c.keyFiles())
	parsed, err := jwt.ParseSigned(token, []jose.SignatureAlgorithm{jose.ES256})
	if err := errors.Join(errKey, err); err != nil {
		return "", err
	}
	var claims map[string]any
	if err := parsed.Claims(pair.Leaf.PublicKey, &claims); err != nil {
		return "", err
	}
	issued := end.Add(-2 * time.Hour).Unix()
	claims["iat"], claims["nbf"], claims["exp"] = issued, issued, end.Unix()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: pair.PrivateKey}, nil)
	if err != nil {
		return "", err
	}
	return jwt.Signed(signer).Claims(claims).Serialize()
}
