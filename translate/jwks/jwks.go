// Package jwks reduces a JSON Web Key Set to the public signing keys that Envoy accepts.
//
// It parses and re-encodes each key, for two reasons. Envoy rejects a whole route configuration if it cannot parse one
// key set. And routes are stored unencrypted, so no private key may end up in them. Errors never quote the input, which
// may be a private key.
package jwks

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/fleetgate/fleetgate/translate/pemfile"
)

// MaxKeys is the largest number of keys in a set. Envoy may try them all on one token.
const MaxKeys = 32

// ErrEmpty means that a well-formed set has no usable key.
var ErrEmpty = errors.New("has no public key for signatures: add an RSA, ECDSA or Ed25519 key")

var (
	errPrivateKey    = errors.New("is private or symmetric: keep it secret, and give only public keys")
	errMalformed     = errors.New("is malformed, or no key of ECDSA, Ed25519 or RSA up to 4096 bits: replace it")
	errNotSigningKey = errors.New("is not for signatures")
)

// Parse converts user-supplied keys to a JSON Web Key Set (RFC 7517). The input is either a key set, or public keys and
// certificates in PEM. Parse ignores encryption keys. Any other key that cannot be used is an error.
func Parse(text []byte) ([]byte, error) {
	file := pemfile.Read(text)
	text = file.Tidied
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) || !bytes.Contains(text, []byte("-----BEGIN ")) {
		return parseSet(text, true)
	}
	var keys []jose.JSONWebKey
	for i, block := range file.Blocks {
		key, err := keyFromPEM(block)
		if err != nil {
			return nil, fmt.Errorf("has a key (number %d) that %w", i+1, err)
		}
		keys = append(keys, key)
	}
	if len(keys) < bytes.Count(text, []byte("-----BEGIN ")) { // This also counts a BEGIN in the middle of a line.
		return nil, errors.New("has a malformed PEM block: correct it")
	}
	return encodeSet(keys)
}

// Filter returns the usable keys of a key set that an identity provider publishes, and drops the other keys.
func Filter(text []byte) ([]byte, error) { return parseSet(text, false) }

func parseSet(text []byte, strict bool) ([]byte, error) {
	var set struct{ Keys []json.RawMessage }
	if json.Unmarshal(text, &set) != nil || set.Keys == nil {
		return nil, errors.New(`is no JSON Web Key Set: it must look like {"keys": [...]}`)
	}
	var keys []jose.JSONWebKey
	for i, raw := range set.Keys {
		switch key, err := keyFromJSON(raw); {
		case err == nil:
			keys = append(keys, key)
		case strict && !errors.Is(err, errNotSigningKey):
			return nil, fmt.Errorf("has a key (number %d) that %w", i+1, err)
		}
	}
	return encodeSet(keys)
}

func encodeSet(keys []jose.JSONWebKey) ([]byte, error) {
	if len(keys) == 0 {
		return nil, ErrEmpty
	}
	if len(keys) > MaxKeys {
		return nil, fmt.Errorf("has %d keys, the limit is %d: remove old ones", len(keys), MaxKeys)
	}
	return json.Marshal(jose.JSONWebKeySet{Keys: keys})
}

func keyFromJSON(raw []byte) (key jose.JSONWebKey, _ error) {
	var members map[string]any
	if json.Unmarshal(raw, &members) != nil {
		return key, errMalformed
	}
	alg, _ := members["alg"].(string)
	switch {
	case members["d"] != nil || members["k"] != nil:
		return key, errPrivateKey
	case members["use"] == "enc" || strings.HasPrefix(alg, "RSA-OAEP") || strings.HasPrefix(alg, "ECDH-"):
		return key, errNotSigningKey
	}
	// Certificates play no part in verification, and some providers publish thumbprints that do not match them.
	for _, name := range []string{"x5c", "x5t", "x5t#S256", "x5u"} {
		delete(members, name)
	}
	raw, err := json.Marshal(members)
	if err != nil || key.UnmarshalJSON(raw) != nil || len(key.KeyID) > 256 {
		return key, errMalformed
	}
	return jose.JSONWebKey{Key: key.Key, KeyID: key.KeyID, Algorithm: key.Algorithm}, checkKey(key)
}

func keyFromPEM(block *pem.Block) (key jose.JSONWebKey, err error) {
	switch {
	case strings.Contains(block.Type, "PRIVATE"):
		return key, errPrivateKey
	case block.Type == "CERTIFICATE":
		var certificate *x509.Certificate
		if certificate, err = x509.ParseCertificate(block.Bytes); err == nil {
			key.Key = certificate.PublicKey
		}
	case block.Type == "RSA PUBLIC KEY":
		key.Key, err = x509.ParsePKCS1PublicKey(block.Bytes)
	default:
		key.Key, err = x509.ParsePKIXPublicKey(block.Bytes)
	}
	if err != nil {
		return key, errMalformed
	}
	return key, checkKey(key)
}

// checkKey applies Envoy's rules for a key, and limits the cost of verifying one signature.
func checkKey(key jose.JSONWebKey) error {
	var algorithms []string
	switch k := key.Key.(type) {
	case *rsa.PublicKey:
		if bits := k.N.BitLen(); bits < 2048 || bits > 4096 {
			return fmt.Errorf("has %d bits: use an RSA key of 2048 to 4096", bits)
		}
		if k.N.Bit(0) == 0 || k.E != 3 && k.E != 65537 {
			return errMalformed
		}
		algorithms = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}
	case *ecdsa.PublicKey:
		algorithms = map[string][]string{"P-256": {"ES256"}, "P-384": {"ES384"}, "P-521": {"ES512"}}[k.Params().Name]
	case ed25519.PublicKey:
		algorithms = []string{"EdDSA"}
	}
	if len(algorithms) == 0 {
		return errMalformed
	}
	if key.Algorithm != "" && !slices.Contains(algorithms, key.Algorithm) {
		return fmt.Errorf("has an alg that does not fit it: use one of %s", strings.Join(algorithms, ", "))
	}
	return nil
}
