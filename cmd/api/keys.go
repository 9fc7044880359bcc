package api

import "time"

// Key is one of the keys that the replicas of a group share. GET /v1/keys returns all of them.
type Key struct {
	Name        string    `json:"name"`             // seal, peers or proxies
	Fingerprint string    `json:"fingerprint"`      // of the key in use
	Others      []string  `json:"others,omitempty"` // fingerprints of the keys that are accepted too
	Created     time.Time `json:"created,omitzero"` // unknown for a seal key that was never rotated
	Expires     time.Time `json:"expires,omitzero"` // a seal key does not expire
	// Phase is that of its rotation: trust, use, reissue or drop, or manual if a file holds several seal keys. It is
	// empty if the key is not being rotated.
	Phase    string    `json:"phase,omitempty"`
	Since    time.Time `json:"since,omitzero"`     // when the phase began
	WaitsFor []string  `json:"waitsFor,omitempty"` // who has not confirmed the phase, and why
}

// RotateKeyRequest is the body of POST /v1/keys/rotate. It has no effect if the key is being rotated or has been
// replaced, so it can be repeated.
type RotateKeyRequest struct {
	Name        string `json:"name"`
	Fingerprint string `json:"fingerprint"` // of the key to be replaced
}
