// Package keyset holds the keys that the replicas of a group share, and decides how they are rotated. It has no side
// effects.
//
// A rotation is a sequence of sets. Each set works with the one before it, and the group moves to the next only when
// all have confirmed the current one. So replicas, edge replicas and proxies are at most one step apart, and a rotation
// can rest in any phase for any time.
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

// Entries of the Secret. StateEntry exists from the first rotation on.
const (
	SealEntry  = "seal.key"
	StateEntry = "rotation"
)

// CertificateEntry returns the entry with the certificates of an authority.
func (n Name) CertificateEntry() string { return string(n) + "-ca.crt" }

// KeyEntry returns the entry with the private keys of an authority.
func (n Name) KeyEntry() string { return string(n) + "-ca.key" }

// State is the content of StateEntry.
type State struct {
	Serial uint64 `json:"serial"`          // counts the steps of all rotations
	Key    Name   `json:"key,omitempty"`   // that is being rotated, "" = none
	Phase  Phase  `json:"phase,omitempty"` // of that rotation
	Since  int64  `json:"since,omitempty"` // Unix seconds at which the phase began
	// SealUsed is the time in Unix seconds since which the seal key is in use, 0 = it was never rotated.
	SealUsed int64 `json:"sealUsed,omitempty"`
	// Resealed is the index of the log up to which values may be sealed with keys that have been dropped.
	Resealed uint64 `json:"resealed,omitempty"`
}

// Key describes a key without revealing it.
type Key struct {
	Fingerprint      string
	Created, Expires int64 // Unix seconds; 0 = unknown, never
}

// Version identifies a set.
type Version struct {
	Serial uint64
	Digest string
}

// After reports whether v is the later version. Two leaders may each have taken a step from the same set, and then the
// digest decides. Either step works with the set before it.
func (v Version) After(other Version) bool {
	return cmp.Or(cmp.Compare(v.Serial, other.Serial), cmp.Compare(v.Digest, other.Digest)) > 0
}

// Set is a valid set of keys. It is immutable.
type Set struct {
	State
	Version Version
	Entries map[string][]byte // of the Secret; nil = the keys come from files that the operator manages
	Ring    *seal.Key
	Keys    map[Name][]Key // beginning with the one in use

	pairs  map[Name][]pki.Pair // in the order of Keys
	bundle []byte              // the certificates of the proxies' authorities
}

// Parse validates the entries of the Secret.
func Parse(entries map[string][]byte) (*Set, error) {
	s := &Set{Entries: entries, pairs: map[Name][]pki.Pair{}, bundle: entries[Proxies.CertificateEntry()]}
	var err error
	if s.Ring, err = seal.Parse(entries[SealEntry]); err != nil {
		return nil, fmt.Errorf("%s: %w", SealEntry, err)
	}
	certs := map[Name][]*x509.Certificate{}
	for _, n := range []Name{Peers, Proxies} {
		if s.pairs[n], err = pki.ParsePairs(entries[n.CertificateEntry()], entries[n.KeyEntry()]); err != nil {
			return nil, fmt.Errorf("%s and %s: %w", n.CertificateEntry(), n.KeyEntry(), err)
		}
		for _, p := range s.pairs[n] {
			certs[n] = append(certs[n], p.Certificate)
		}
	}
	if text, ok := entries[StateEntry]; ok {
		if err := json.Unmarshal(text, &s.State); err != nil {
			return nil, fmt.Errorf("%s: %w", StateEntry, err)
		}
	}
	s.describe(certs)
	return s, s.checkState()
}

func (s *Set) checkState() error {
	if s.Key == "" && s.Phase == "" {
		return nil
	}
	if !slices.Contains(phases[s.Key], s.Phase) {
		return fmt.Errorf("%s: there is no phase %q of key %q", StateEntry, s.Phase, s.Key)
	}
	if n := len(s.Keys[s.Key]); s.Phase != Drop && n != 2 {
		return fmt.Errorf("%s: phase %q of key %q needs the old and the new key, but there are %d", StateEntry, s.Phase,
			s.Key, n)
	}
	return nil
}

// OfFiles describes keys that the operator manages: a ring, and the PEM certificates of the two authorities. A ring of
// several keys is in phase Manual.
func OfFiles(ring *seal.Key, peers, proxies []byte) (*Set, error) {
	s := &Set{Ring: ring, bundle: proxies}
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
	s.describe(certs)
	return s, nil
}

// describe sets Keys and Version.
func (s *Set) describe(certs map[Name][]*x509.Certificate) {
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

// Has reports whether the set has a key with a fingerprint.
func (s *Set) Has(n Name, fingerprint string) bool {
	return slices.ContainsFunc(s.Keys[n], func(k Key) bool { return k.Fingerprint == fingerprint })
}

// Follows reports whether s may replace another set: it is later, and shares one of each of the keys with it. Sets that
// do not, such as one that was restored from a backup, are never overwritten.
func (s *Set) Follows(old *Set) bool {
	for _, n := range Names {
		if !slices.ContainsFunc(old.Keys[n], func(k Key) bool { return s.Has(n, k.Fingerprint) }) {
			return false
		}
	}
	return s.Serial > 0 && s.Version.After(old.Version)
}

// ProxyBundle returns the certificates of the proxies' authorities in PEM.
func (s *Set) ProxyBundle() []byte { return s.bundle }

// FleetBundle returns the part of ProxyBundle that fleets get. A pod asks for a certificate from the new authority as
// soon as it trusts it, so it must not learn of that authority before all replicas accept such certificates.
func (s *Set) FleetBundle() []byte {
	if s.Is(Proxies, Trust) {
		return s.pairs[Proxies][0].CertificatePEM()
	}
	return bytes.Clone(s.bundle)
}
