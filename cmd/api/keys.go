package api

import "time"

// Key describes one of the cryptographic keys that the replicas of a group share. GET /v1/keys lists all of them.
type Key struct {
	Name        string    `json:"name"`             // seal, peers or proxies
	Fingerprint string    `json:"fingerprint"`      // fingerprint of the key in use
	Others      []string  `json:"others,omitempty"` // fingerprints of other keys that are also accepted
	Created     time.Time `json:"created,omitzero"` // unknown for a seal key that was never rotated
	Expires     time.Time `json:"expires,omitzero"` // zero for a seal key, which does not expire
	// Phase is the phase of the key's rotation: "trust", "use", "reissue" or "drop". It is "manual" if a key file holds
	// several seal keys, and empty if the key is not being rotated.
	Phase string    `json:"phase,omitempty"`
	Since time.Time `json:"since,omitzero"` // when the phase began
	// the components that have not confirmed the phase yet, each with the reason
	WaitsFor []string `json:"waitsFor,omitempty"`
}

// RotateKeyRequest is the body of POST /v1/keys/rotate. The request has no effect if the key is being rotated or has
// been replaced, so it is safe to repeat.
type RotateKeyRequest struct {
	Name        string `json:"name"`
	Fingerprint string `json:"fingerprint"` // fingerprint of the key to replace
}
