package policytest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
)

// TestMeasureAccessCPU compares requests with the largest rules and lists of issuers to plain ones, in one Envoy.
func TestMeasureAccessCPU(t *testing.T) {
	key := newTokenKey(t, "k", jose.ES256)
	var rules, issuers strings.Builder
	for i := range 31 {
		fmt.Fprintf(&rules, "{action: Deny, match: {paths: [{prefix: /p%d}], methods: [GET]}}, ", i)
	}
	for i := range 7 {
		fmt.Fprintf(&issuers, "{issuer: i%d, keys: {configMapRef: {name: keys}}}, ", i)
	}
	cases := [][2]string{{"plain", "public: true"},
		{"2-rules", "rules: [{action: Deny, match: {paths: [{prefix: /admin}]}}, {action: Allow}]"},
		{"32-rules", "rules: [" + rules.String() + "{action: Allow}]"},
		{"report", "mode: Report, " + nobody},
		{"token", localJWT("")},
		{"8-issuers", localJWT("otherIssuers: [" + issuers.String() + "]")},
		{"any-way", "satisfy: Any, addresses: {allow: [192.0.2.0/24]}, " + localJWT("")}}
	manifests := textMap("keys", keySet(key))
	for _, c := range cases {
		manifests += protected("r"+c[0], c[1])
	}
	r, token := start(t, manifests), key.bearer(nil)
	for _, c := range cases {
		plain := r.requestCPU("GET rplain.example/", token)
		own := r.requestCPU("GET r"+c[0]+".example/", token)
		t.Logf("%s: %v of Envoy's CPU a request, %.2f times the plain one", c[0], own,
			float64(own)/float64(max(plain, 1)))
	}
}
