package jwks

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
)

// TestKeysThatEnvoyWouldRefuse are errors in a user's set, and are left out of a provider's.
func TestKeysThatEnvoyWouldRefuse(t *testing.T) {
	rsa := func(size int, fill byte, more string) string {
		n := base64.RawURLEncoding.EncodeToString(bytes.Repeat([]byte{fill}, size))
		return fmt.Sprintf(`{"kty": "RSA", "n": %q, %s}`, n, more)
	}
	good := rsa(256, 0xff, `"e": "AQAB", "x5t": "wrong"`)
	zero := base64.RawURLEncoding.EncodeToString(make([]byte, 32))
	for key, want := range map[string]string{
		rsa(128, 0xff, `"e": "AQAB"`):                 "1024 bits",
		rsa(2048, 0xff, `"e": "AQAB"`):                "malformed",
		rsa(256, 0xfe, `"e": "AQAB"`):                 "malformed",
		rsa(256, 0xff, `"e": "BQ"`):                   "malformed",
		rsa(256, 0xff, `"e": "AQAB", "alg": "HS256"`): "alg that does not fit",
		rsa(256, 0xff, `"e": "AQAB", "d": "AQAB"`):    "private",
		rsa(256, 0xff, `"e": "AQAB", "use": "enc"`):   "<nil>",
		`null`: "malformed",
		`{"kty": "EC", "crv": "P-256", "x": "` + zero + `", "y": "` + zero + `"}`: "malformed",
		`{"kty": "OKP", "crv": "X25519", "x": "` + zero + `"}`:                    "malformed",
	} {
		set := []byte(`{"keys": [` + good + `, ` + key + `]}`)
		if _, err := Parse(set); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.60s: want %s, got %v", key, want, err)
		}
		if out, err := Filter(set); err != nil || bytes.Count(out, []byte("kty")) != 1 {
			t.Errorf("%.60s: filtered to %s, %v", key, out, err)
		}
	}
	for text, want := range map[string]string{
		"": "no JSON Web Key Set", good: "no JSON Web Key Set", `{"keys": []}`: "no public key",
		`{"keys": [` + strings.Repeat(good+",", MaxKeys) + good + `]}`:       "the limit is 32",
		"-----BEGIN PUBLIC KEY-----\nAAAA\n":                                 "malformed PEM",
		"-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n":       "malformed",
		"-----BEGIN EC PRIVATE KEY-----\nAAAA\n-----END EC PRIVATE KEY-----": "private",
	} {
		if _, err := Parse([]byte(text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.60s: want %s, got %v", text, want, err)
		}
	}
}
