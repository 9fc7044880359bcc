// SPDX-License-Identifier: Apache-2.0

package redact

import (
	"encoding/json"
	"testing"
)

func TestTextRemovesSecretsAndKeepsJSONValid(t *testing.T) {
	for text, want := range map[string]string{
		"a -----BEGIN EC PRIVATE KEY-----\nMHcCAQ\n-----END EC PRIVATE KEY----- b": "a [redacted] b",
		"token eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhIn0.c2ln was refused":              "token [redacted] was refused",
		`value "Bearer 0123456789abcdef"`:                                          `value "Bearer [redacted]"`,
		"cut off: -----BEGIN PRIVATE KEY-----\nMIIE":                               "cut off: [redacted]",
		"alice:$2y$05$abcdefghijklmnopqrstuv":                                      "alice:[redacted]",
		"bob:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=":                                    "bob:[redacted]",
		"redis://user:p@ss@db:6379/0":                                              "redis://[redacted]@db:6379/0",
		"/k?access_token=abc&v=1":                                                  "/k?access_token=[redacted]&v=1",
		"get https://a.b/keys?v=1&code=abc failed":                                 "get https://a.b/keys?[redacted] failed",
		"a bearer token is required; Basic authentication of a@b failed":           "",
		"image registry.example/fleetgate@sha256:0123 at https://[::1]:6443/":      "",
	} {
		if want == "" {
			want = text
		}
		encoded, _ := json.Marshal(text)
		var decoded string
		err := json.Unmarshal(Text(encoded), &decoded)
		if got := string(Text([]byte(text))); got != want || decoded != want || err != nil {
			t.Errorf("%q became %q, and in JSON %q (%v); want %q", text, got, decoded, err, want)
		}
	}
}
