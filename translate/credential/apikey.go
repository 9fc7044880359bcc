package credential

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Keys maps the SHA-256 hash of each API key to the name of its client.
type Keys map[string]string

// HashKeys is like ReadKeys, but fails if a key cannot be used.
func HashKeys(data map[string][]byte) (Keys, error) { return failIfSkipped(ReadKeys(data)) }

// ReadKeys hashes the API keys in the data of a Secret, which maps client names to keys. It trims white space around
// each key. It skips unusable keys, and its second result has an error for each of them. A key that several clients
// share is valid for none of them, because it does not identify the caller.
func ReadKeys(data map[string][]byte) (_ Keys, skipped []error, _ error) {
	switch {
	case len(data) == 0:
		return nil, nil, errors.New("it has no keys: add one for each client")
	case len(data) > MaxEntries:
		return nil, nil, fmt.Errorf("it has %d keys, the limit is %d: remove some", len(data), MaxEntries)
	}
	out, first := Keys{}, Keys{}
	for _, client := range slices.Sorted(maps.Keys(data)) {
		key := strings.TrimFunc(decodeText(data[client]), isSpaceOrBOM)
		switch hash, err := hashKey(key), checkKey(client, key); {
		case err != nil:
			skipped = append(skipped, err)
		case first[hash] != "":
			skipped = append(skipped, fmt.Errorf("%s and %s have the same key: give each its own", first[hash], client))
			delete(out, hash)
		default:
			out[hash], first[hash] = client, client
		}
	}
	if len(out) == 0 {
		return nil, skipped, skipped[0]
	}
	if size := len(out.Bytes()); size > maxFileBytes {
		return nil, skipped, fmt.Errorf(
			"its names and the hashes of its keys have %d bytes, the limit is %d: remove some", size, maxFileBytes)
	}
	return out, skipped, nil
}

func checkKey(client, key string) error {
	switch {
	case key == "" || len(key) > maxKeyBytes:
		return fmt.Errorf("the key of %s is empty or has more than %d bytes: replace it", client, maxKeyBytes)
	case strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }):
		return fmt.Errorf("the key of %s is not one word of printable ASCII: replace it", client)
	}
	return nil
}

func hashKey(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:])
}

// Client returns the name of the client that owns key, or "" if there is none. It compares only hashes, so its timing
// does not reveal keys.
func (k Keys) Client(key string) string { return k[hashKey(key)] }

// Bytes returns the hashes and client names as JSON, which ParseKeys reads.
func (k Keys) Bytes() []byte {
	text, _ := json.Marshal(k) // Marshalling a map of strings cannot fail.
	return text
}

// ParseKeys reads the result of Keys.Bytes.
func ParseKeys(text []byte) (out Keys, _ error) {
	if json.Unmarshal(text, &out) != nil {
		return nil, errors.New("the sealed API keys are malformed")
	}
	return out, nil
}
