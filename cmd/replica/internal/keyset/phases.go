package keyset

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/seal"
)

// Phase is a phase of a rotation.
type Phase string

// Phases of a rotation.
const (
	Trust   Phase = "trust"   // the old key is used, and both are accepted
	Use     Phase = "use"     // the new key is used, and both are accepted
	Reissue Phase = "reissue" // everything that the old key has sealed or signed is replaced
	Drop    Phase = "drop"    // only the new key is left
	Manual  Phase = "manual"  // the operator has put several seal keys into a file
)

// phasesByKey lists the phases of each key's rotation in order. For the proxy CA, Reissue comes before Use. A proxy
// that connects with a certificate from the new CA proves that it trusts the new CA, and only then can the replicas
// present certificates from that CA.
var phasesByKey = map[Name][]Phase{
	Seal:    {Trust, Use, Reissue, Drop},
	Peers:   {Trust, Use, Drop},
	Proxies: {Trust, Reissue, Use, Drop},
}

// InPhase reports whether the named key is being rotated, and the rotation is in one of the given phases.
func (s State) InPhase(n Name, in ...Phase) bool { return s.Key == n && slices.Contains(in, s.Phase) }

// Begin generates a new key, and returns the first set of its rotation.
func (s *Set) Begin(n Name, now time.Time) (*Set, error) {
	switch {
	case phasesByKey[n] == nil:
		return nil, fmt.Errorf("there is no key %q: want seal, peers or proxies", n)
	case s.Key != "":
		return nil, fmt.Errorf("key %s is being rotated: wait for that with fleetgate keys rotate %[1]s", s.Key)
	case len(s.Keys[n]) > 1:
		return nil, fmt.Errorf("the Secret holds several keys for %s: remove the keys that are no longer needed "+
			"first", n)
	}
	entries, state := maps.Clone(s.Entries), s.State
	state.Key, state.Phase = n, Trust
	if n == Seal {
		entries[SealEntry] = slices.Concat(bytes.Fields(entries[SealEntry])[0], []byte("\n"), seal.Generate())
	} else {
		old := s.caPairs[n][0]
		next, err := old.Successor(string(n))
		if err != nil {
			return nil, err
		}
		entries[n.CertificateEntry()] = slices.Concat(old.CertificatePEM(), next.CertificatePEM())
		if entries[n.PrivateKeyEntry()], err = keysPEM(old, next); err != nil {
			return nil, err
		}
	}
	return newSetWithNextSerial(entries, state, now)
}

// Advance returns the set that follows s in its rotation. resealed is the log index at which resealing finished (see
// Survey.Resealed).
func (s *Set) Advance(resealed uint64, now time.Time) (next *Set, err error) {
	entries, state, order := maps.Clone(s.Entries), s.State, phasesByKey[s.Key]
	if s.Phase == Drop {
		state.Key, state.Phase = "", ""
		return newSetWithNextSerial(entries, state, now)
	}
	state.Phase = order[slices.Index(order, s.Phase)+1]
	lines, pairs := bytes.Fields(entries[SealEntry]), s.caPairs[s.Key]
	switch {
	case state.InPhase(Seal, Use):
		entries[SealEntry], state.SealUsed = fmt.Appendf(nil, "%s\n%s\n", lines[1], lines[0]), now.Unix()
	case state.InPhase(Seal, Drop):
		entries[SealEntry], state.Resealed = fmt.Appendf(nil, "%s\n", lines[0]), resealed
	case state.Phase == Use:
		entries[s.Key.PrivateKeyEntry()], err = keysPEM(pairs[1], pairs[0])
	case state.Phase == Drop:
		entries[s.Key.CertificateEntry()] = pairs[0].CertificatePEM()
		entries[s.Key.PrivateKeyEntry()], err = keysPEM(pairs[0])
	}
	if err != nil {
		return nil, err
	}
	return newSetWithNextSerial(entries, state, now)
}

// newSetWithNextSerial returns the set with the given entries and state, under the next serial number.
func newSetWithNextSerial(entries map[string][]byte, state State, now time.Time) (set *Set, err error) {
	state.Serial, state.Since = state.Serial+1, now.Unix()
	if entries[StateEntry], err = json.Marshal(state); err != nil {
		return nil, err
	}
	return Parse(entries)
}

func keysPEM(pairs ...pki.Pair) (out []byte, err error) {
	for _, p := range pairs {
		key, err := p.KeyPEM()
		if err != nil {
			return nil, err
		}
		out = append(out, key...)
	}
	return out, nil
}
