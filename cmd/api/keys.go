package api

import "time"

// Key is one of the keys that the replicas of a group share. GET /v1/keys returns all of them.
type Key struct {
	Name        string    `json:"name"`             // seal, peers or proxies
	Fingerprint string    `json:"fingerprint"`      // fingerprint of the key in use
	Others      []string  `json:"others,omitempty"` // fingerprints of other keys that are also accepted
	Created     time.Time `json:"created,omitzero"` // unknown for a seal key that was never rotated
	Expires     time.Time `json:"expires,omitzero"` // zero for a seal key, which does not expire
	// Phase is the phase of the key's rotation: trust, use, reissue or drop. It is manual if a file holds several seal
	// keys, and empty if the key is not being rotated.
	Phase    string    `json:"phase,omitempty"`
	Since    time.Time `json:"since,omitzero"`     // when the phase began
	WaitsFor []string  `json:"waitsFor,omitempty"` // who has not confirmed the phase, and why
}

// RotateKeyRequest is the body of POST /v1/keys/rotate. It has no effect if the key is being rotated or has been
// replaced, so it can be repeated.
type RotateKeyRequest struct {
	Name        string `json:"name"`
	Fingerprint string `json:"fingerprint"` // fingerprint of the key to replace
}
