// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"encoding/hex"
	"io"
	"strings"
	"unicode"
)

// The authentication cache lets Envoy's Lua fast path skip auth checks. When an Envoy worker sees new credentials, it
// generates a random ID, called a ticket, and sends it with the auth check. If the agent accepts the credentials, it
// writes the ticket and the result into the shared memory slot that the ticket selects. The worker reuses the result
// for the same credentials while the slot is unchanged. The agent therefore revokes a result by clearing its slot, and
// the shared memory holds neither credentials nor their hashes.
//
// A slot holds the ticket, the name of the header to remove, a zero byte, the user or client name, and zero padding.
const (
	authCacheSlots     = 1 << 16
	authCacheIDLength  = 32 // hexadecimal digits; the first four are the slot number
	authCacheSlotBytes = 128
)

// authCache holds the auth check results that Envoy may reuse. The zero value caches nothing. Credentials.mu guards it.
type authCache struct {
	memory  io.WriterAt
	entries map[uint16]authCacheEntry
}

// authCacheEntry describes an occupied slot: the random ID that Envoy sent with the auth check, and the secret that the
// credentials were checked against.
type authCacheEntry struct {
	cacheID string
	secret  *secretVersion
}

// add caches the result of a successful auth check: the user or client name, and the header to remove. The ticket is
// the random ID that Envoy sent with the check, and selects the slot. add does nothing if the secret version that
// authenticated the request is revoked, or if the result does not fit in a slot.
func (t *authCache) add(s *secretVersion, ticket, headerToRemove, name string) {
	number, err := hex.DecodeString(ticket)
	answer := headerToRemove + "\x00" + name
	if t.memory == nil || s.revoked || err != nil || len(ticket) != authCacheIDLength || name == "" ||
		authCacheIDLength+len(answer) >= authCacheSlotBytes || strings.ContainsFunc(name, unicode.IsControl) {
		return
	}
	slot := uint16(number[0])<<8 | uint16(number[1])
	if t.entries[slot].cacheID == ticket {
		return
	}
	t.clearSlot(slot)
	if s.cacheSlots == nil {
		s.cacheSlots = map[uint16]struct{}{}
	}
	// Write the result first and Envoy's ID for it last, so that no Envoy worker finds that ID next to an older result.
	if t.writeSlot(slot, authCacheIDLength, answer+strings.Repeat("\x00",
		authCacheSlotBytes-authCacheIDLength-len(answer))) == nil &&
		t.writeSlot(slot, 0, ticket) == nil {
		t.entries[slot], s.cacheSlots[slot] = authCacheEntry{ticket, s}, struct{}{}
	}
}

// revoke removes the cached results that were checked against a version of a secret. It also marks that version as
// revoked, so that checks still in progress cannot add results.
func (t *authCache) revoke(s *secretVersion) {
	s.revoked = true
	for slot := range s.cacheSlots {
		t.clearSlot(slot)
	}
}

// close removes all cached results and disables the cache.
func (t *authCache) close() {
	for slot := range t.entries {
		t.clearSlot(slot)
	}
	t.memory = nil
}

func (t *authCache) clearSlot(slot uint16) {
	h, taken := t.entries[slot]
	if !taken {
		return
	}
	// Panic if the slot cannot be cleared: Envoy then exits along with this process, and cannot reuse the revoked
	// result. The write is not expected to fail, because the memory page is already allocated.
	if err := t.writeSlot(slot, 0, strings.Repeat("\x00", authCacheIDLength)); err != nil {
		panic("a cached auth result cannot be revoked: " + err.Error())
	}
	delete(t.entries, slot)
	delete(h.secret.cacheSlots, slot)
}

func (t *authCache) writeSlot(slot uint16, offset int64, text string) error {
	_, err := t.memory.WriteAt([]byte(text), authCacheOffset+int64(slot)*authCacheSlotBytes+offset)
	return err
}
