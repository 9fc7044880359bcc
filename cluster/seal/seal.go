// Package seal encrypts secrets, so that they are unreadable in the log, the store, snapshots and backups. The shard's
// owner seals a secret before proposing it, and a replica opens it only to serve it. The version of a secret is an HMAC
// rather than a plain hash, so that it cannot be used to guess weak contents.
package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
)

// KeySize is the size of a key in bytes; a key file holds it as hex.
const KeySize = 32

// ErrOpen means that a sealed value was sealed with another key, was tampered with, or was moved to another name.
var ErrOpen = errors.New("the sealed value cannot be opened with this key")

// Key seals and opens secrets. While it is rotated, it is a ring of several keys: the first one seals, and all of them
// open. Sealed values do not name their key, so Open tries each. Its methods are safe for concurrent use.
type Key struct {
	ring atomic.Pointer[[]material]
}

// material is what is derived from one raw key.
type material struct {
	aead        cipher.AEAD
	mac         []byte
	derived     []byte
	fingerprint string
}

// Load reads a key file: 64 hex digits for each key, one key a line.
func Load(file string) (*Key, error) {
	b, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("reading the seal key: %w; copy it from another replica, or for a new group "+
			"create one with: head -c 32 /dev/urandom | od -An -tx1 | tr -d ' \\n' > FILE", err)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the seal key: %w; correct that, and leave the file as it is", err)
	}
	k, err := Parse(b)
	if err != nil {
		return nil, fmt.Errorf("seal key %s: %w; every replica of a group needs the same file", file, err)
	}
	return k, nil
}

var errFormat = fmt.Errorf("it must hold %d hex digits for each key, one key a line", 2*KeySize)

// Parse decodes the content of a key file.
func Parse(text []byte) (*Key, error) {
	var ring []material
	for line := range strings.FieldsSeq(string(text)) {
		raw, err := hex.DecodeString(line)
		if err != nil || len(raw) != KeySize {
			return nil, errFormat
		}
		m, err := derive(raw)
		if err != nil {
			return nil, err
		}
		ring = append(ring, m)
	}
	if len(ring) == 0 {
		return nil, errFormat
	}
	return ringOf(ring...), nil
}

// Generate returns a new key, as a line of a key file.
func Generate() []byte {
	raw := make([]byte, KeySize)
	_, _ = rand.Read(raw) // it never returns an error
	return []byte(hex.EncodeToString(raw) + "\n")
}

// Create creates a key file that only its owner can read. It keeps an existing file unless that is empty.
func Create(file string) error {
	if info, err := os.Stat(file); err == nil && info.Size() > 0 {
		return nil
	}
	if err := atomicfile.Write(file, Generate(), 0o600); err != nil {
		return fmt.Errorf("writing the seal key: %w", err)
	}
	return nil
}

// New returns the Key that is derived from raw.
func New(raw []byte) (*Key, error) {
	m, err := derive(raw)
	if err != nil {
		return nil, err
	}
	return ringOf(m), nil
}

func ringOf(ring ...material) *Key {
	k := &Key{}
	k.ring.Store(&ring)
	return k
}

func derive(raw []byte) (none material, err error) {
	enc, err := hkdf.Key(sha256.New, raw, nil, "fleetgate seal", KeySize)
	if err != nil {
		return none, fmt.Errorf("deriving the sealing key: %w", err)
	}
	mac, err := hkdf.Key(sha256.New, raw, nil, "fleetgate version", KeySize)
	if err != nil {
		return none, fmt.Errorf("deriving the version key: %w", err)
	}
	derived, err := hkdf.Key(sha256.New, raw, nil, "fleetgate derive", KeySize)
	if err != nil {
		return none, fmt.Errorf("deriving the secret for other keys: %w", err)
	}
	block, err := aes.NewCipher(enc)
	if err != nil {
		return none, fmt.Errorf("seal key: %w", err)
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return none, fmt.Errorf("seal key: %w", err)
	}
	sum := sha256.Sum256(append([]byte("fleetgate fingerprint"), raw...))
	return material{aead: aead, mac: mac, derived: derived, fingerprint: hex.EncodeToString(sum[:8])}, nil
}

// sealing returns the key that seals.
func (k *Key) sealing() material { return (*k.ring.Load())[0] }

// Replace makes k use the keys of another ring from now on.
func (k *Key) Replace(with *Key) { k.ring.Store(with.ring.Load()) }

// With returns a ring of the keys of k, followed by those of other.
func (k *Key) With(other *Key) *Key {
	return ringOf(slices.Concat(*k.ring.Load(), *other.ring.Load())...)
}

// Split returns each key of the ring by itself, beginning with the one that seals.
func (k *Key) Split() (keys []*Key) {
	for _, m := range *k.ring.Load() {
		keys = append(keys, ringOf(m))
	}
	return keys
}

// Fingerprint identifies the key that seals, and reveals nothing about it.
func (k *Key) Fingerprint() string { return k.sealing().fingerprint }

// Derived returns a secret from which other keys of the group can be derived. It reveals nothing about k.
func (k *Key) Derived() []byte { return k.sealing().derived }

// Seal encrypts plain and binds it to additional. The nonce is the truncated HMAC of both. Equal input therefore gives
// equal bytes, so that recompiling an unchanged secret proposes nothing new, and no nonce is used for two different
// messages (the idea of RFC 5297).
func (k *Key) Seal(plain, additional []byte) ([]byte, error) {
	m := k.sealing()
	h := hmac.New(sha256.New, m.mac)
	h.Write(additional)
	h.Write([]byte{0})
	h.Write(plain)
	nonce := h.Sum(nil)[:m.aead.NonceSize()]
	return m.aead.Seal(nonce, nonce, plain, additional), nil
}

// Open decrypts what Seal returned for the same additional data. If that fails, it returns ErrOpen.
func (k *Key) Open(sealed, additional []byte) ([]byte, error) {
	for _, m := range *k.ring.Load() {
		n := m.aead.NonceSize()
		if len(sealed) < n {
			break
		}
		if plain, err := m.aead.Open(nil, sealed[:n], sealed[n:], additional); err == nil {
			return plain, nil
		}
	}
	return nil, ErrOpen
}

// Version returns the HMAC of plain, truncated to 16 hex digits.
func (k *Key) Version(plain []byte) string {
	h := hmac.New(sha256.New, k.sealing().mac)
	h.Write(plain)
	return hex.EncodeToString(h.Sum(nil)[:8])
}
