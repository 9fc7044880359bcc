// Package keyset holds the keys that the replicas of a Raft group share, and decides how the keys are rotated. It has
// no side effects.
//
// A rotation is a sequence of key sets, each compatible with the previous one. The rotation moves to the next set only
// when all affected replicas, edge replicas and proxies have confirmed the current set. No two of these components are
// therefore more than one set apart, and a rotation can pause in any phase indefinitely.
package keyset

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/seal"
)

// Name names one of the keys of a group.
type Name string

// The keys of a group.
const (
	Seal    Name = "seal"
	Peers   Name = "peers"
	Proxies Name = "proxies"
)

// Names lists the keys of a group.
var Names = []Name{Seal, Peers, Proxies}

// Keys in the data of the Kubernetes Secret. StateEntry exists only once a rotation has begun.
const (
	SealEntry  = "seal.key"
	StateEntry = "rotation"
)

// CertificateEntry returns the name of the Secret entry that holds a CA's certificates.
func (n Name) CertificateEntry() string { return string(n) + "-ca.crt" }

// PrivateKeyEntry returns the name of the Secret entry that holds a CA's private keys.
func (n Name) PrivateKeyEntry() string { return string(n) + "-ca.key" }

// State is the rotation state, which the Secret stores under StateEntry.
type State struct {
	Serial uint64 `json:"serial"`          // Serial counts the steps of all rotations.
	Key    Name   `json:"key,omitempty"`   // the key that is being rotated, or "" if there is none
	Phase  Phase  `json:"phase,omitempty"` // the phase of the current rotation
	Since  int64  `json:"since,omitempty"` // when the phase began, in Unix seconds
	// SealUsed is when the current seal key came into use, in Unix seconds. Zero means that it was never rotated.
	SealUsed int64 `json:"sealUsed,omitempty"`
	// Resealed is the log index at which the last resealing finished. Values from before it may be sealed with keys
	// that no longer exist.
	Resealed uint64 `json:"resealed,omitempty"`
}

// Key describes a key without revealing it.
type Key struct {
	Fingerprint      string
	Created, Expires int64 // in Unix seconds; zero means an unknown creation time, or no expiry
}

// Version identifies a set.
type Version struct {
	Serial uint64
	Digest string
}

// After reports whether v is later than other. Two leaders may each derive a different set with the same serial number
// from one set. The digest then breaks the tie, which is safe because both new sets are compatible with the old one.
func (v Version) After(other Version) bool {
	return cmp.Or(cmp.Compare(v.Serial, other.Serial), cmp.Compare(v.Digest, other.Digest)) > 0
}

// Set is a valid set of keys. It is immutable.
type Set struct {
	State
	Version Version
	Entries map[string][]byte // the Secret's entries, or nil if the keys come from files that the operator manages
	Ring    *seal.Key
	Keys    map[Name][]Key // Each list begins with the key in use.

	caPairs       map[Name][]pki.Pair // in the same order as Keys
	proxyCABundle []byte              // the certificates of the proxy CAs
}

// Parse validates the entries of the Secret, and returns them as a Set.
func Parse(entries map[string][]byte) (*Set, error) {
	s := &Set{Entries: entries, caPairs: map[Name][]pki.Pair{}, proxyCABundle: entries[Proxies.CertificateEntry()]}
	var err error
	if s.Ring, err = seal.Parse(entries[SealEntry]); err != nil {
		return nil, fmt.Errorf("%s: %w", SealEntry, err)
	}
	certs := map[Name][]*x509.Certificate{}
	for _, n := range []Name{Peers, Proxies} {
		if s.caPairs[n], err = pki.ParsePairs(entries[n.CertificateEntry()], entries[n.PrivateKeyEntry()]); err != nil {
			return nil, fmt.Errorf("%s and %s: %w", n.CertificateEntry(), n.PrivateKeyEntry(), err)
		}
		for _, p := range s.caPairs[n] {
			certs[n] = append(certs[n], p.Certificate)
		}
	}
	if text, ok := entries[StateEntry]; ok {
		if err := json.Unmarshal(text, &s.State); err != nil {
			return nil, fmt.Errorf("%s: %w", StateEntry, err)
		}
	}
	s.setKeysAndVersion(certs)
	return s, s.checkState()
}

func (s *Set) checkState() error {
	if s.Key == "" && s.Phase == "" {
		return nil
	}
	if !slices.Contains(phasesByKey[s.Key], s.Phase) {
		return fmt.Errorf("%s: there is no phase %q of key %q", StateEntry, s.Phase, s.Key)
	}
	if n := len(s.Keys[s.Key]); s.Phase != Drop && n != 2 {
		return fmt.Errorf("%s: phase %q of key %q needs the old and the new key, but there are %d", StateEntry, s.Phase,
			s.Key, n)
	}
	return nil
}

// FromFiles returns a Set for keys that the operator manages: a ring of seal keys, and the PEM certificates of the two
// CAs. If the ring has several keys, the Set is in phase Manual.
func FromFiles(ring *seal.Key, peers, proxies []byte) (*Set, error) {
	s := &Set{Ring: ring, proxyCABundle: proxies}
	certs := map[Name][]*x509.Certificate{}
	for n, text := range map[Name][]byte{Peers: peers, Proxies: proxies} {
		var err error
		if certs[n], err = pki.ParseCertificates(text); err != nil {
			return nil, fmt.Errorf("the authority of %s: %w", n, err)
		}
	}
	if len(ring.Split()) > 1 {
		s.Key, s.Phase = Seal, Manual
	}
	s.setKeysAndVersion(certs)
	return s, nil
}

// setKeysAndVersion fills in s.Keys and s.Version from the ring and the certificates.
func (s *Set) setKeysAndVersion(certs map[Name][]*x509.Certificate) {
	s.Keys = map[Name][]Key{}
	for _, k := range s.Ring.Split() {
		s.Keys[Seal] = append(s.Keys[Seal], Key{Fingerprint: k.Fingerprint()})
	}
	s.Keys[Seal][0].Created = s.SealUsed
	for n, all := range certs {
		for _, c := range all {
			s.Keys[n] = append(s.Keys[n], Key{pki.Fingerprint(c), pki.Issued(c).Unix(), c.NotAfter.Unix()})
		}
	}
	sum := sha256.Sum256(fmt.Append(nil, s.State, s.Keys)) // fmt prints maps sorted by key
	s.Version = Version{s.Serial, hex.EncodeToString(sum[:8])}
}

// Has reports whether the set has a key with the given name and fingerprint.
func (s *Set) Has(n Name, fingerprint string) bool {
	return slices.ContainsFunc(s.Keys[n], func(k Key) bool { return k.Fingerprint == fingerprint })
}

// CanReplace reports whether this key set may replace old. It must have a later version than old, and must share a seal
// key, a peer CA and a proxy CA with old. An unrelated set, such as one restored from a backup, is therefore never
// overwritten.
func (s *Set) CanReplace(old *Set) bool {
	for _, n := range Names {
		if !slices.ContainsFunc(old.Keys[n], func(k Key) bool { return s.Has(n, k.Fingerprint) }) {
			return false
		}
	}
	return s.Serial > 0 && s.Version.After(old.Version)
}

// ProxyBundle returns the certificates of the proxy CAs in PEM.
func (s *Set) ProxyBundle() []byte { return s.proxyCABundle }

// FleetBundle returns the proxy CA certificates that Envoy pods should trust. In the phase Trust, it leaves out the new
// CA. A pod requests a certificate from a new CA as soon as the pod trusts that CA, and in this phase not all replicas
// accept such certificates yet.
func (s *Set) FleetBundle() []byte {
	if s.InPhase(Proxies, Trust) {
		return s.caPairs[Proxies][0].CertificatePEM()
	}
	return bytes.Clone(s.proxyCABundle)
}
