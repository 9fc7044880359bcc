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
	ticketSlots = 1 << 16
	ticketBytes = 32 // hexadecimal digits; the first four are the slot number
	slotBytes   = 128
)

// authCache holds the auth check results that Envoy may reuse. The zero value caches nothing. Credentials.mu guards it.
type authCache struct {
	memory  io.WriterAt
	entries map[uint16]authCacheEntry
}

// authCacheEntry records which ticket and secret occupy a slot.
type authCacheEntry struct {
	ticket string
	secret *secret
}

// add caches the result that this version of a secret authenticates the named user. It does nothing if the version is
// revoked, or if the result does not fit in a slot.
func (t *authCache) add(s *secret, ticket, removed, name string) {
	number, err := hex.DecodeString(ticket)
	answer := removed + "\x00" + name
	if t.memory == nil || s.revoked || err != nil || len(ticket) != ticketBytes || name == "" ||
		ticketBytes+len(answer) >= slotBytes || strings.ContainsFunc(name, unicode.IsControl) {
		return
	}
	slot := uint16(number[0])<<8 | uint16(number[1])
	if t.entries[slot].ticket == ticket {
		return
	}
	t.clear(slot)
	if s.slots == nil {
		s.slots = map[uint16]struct{}{}
	}
	// Write the ticket last, so that no worker sees it next to a different result.
	if t.write(slot, ticketBytes, answer+strings.Repeat("\x00", slotBytes-ticketBytes-len(answer))) == nil &&
		t.write(slot, 0, ticket) == nil {
		t.entries[slot], s.slots[slot] = authCacheEntry{ticket, s}, struct{}{}
	}
}

// revoke removes the cached results for a version of a secret. Checks still in progress are not cached either.
func (t *authCache) revoke(s *secret) {
	s.revoked = true
	for slot := range s.slots {
		t.clear(slot)
	}
}

// close removes all cached results and disables the cache.
func (t *authCache) close() {
	for slot := range t.entries {
		t.clear(slot)
	}
	t.memory = nil
}

func (t *authCache) clear(slot uint16) {
	h, taken := t.entries[slot]
	if !taken {
		return
	}
	// The page was written before, so this write allocates no memory. If it fails anyway, the panic ends Envoy along
	// with this process, so that Envoy cannot reuse a revoked result.
	if err := t.write(slot, 0, strings.Repeat("\x00", ticketBytes)); err != nil {
		panic("a cached auth result cannot be revoked: " + err.Error())
	}
	delete(t.entries, slot)
	delete(h.secret.slots, slot)
}

func (t *authCache) write(slot uint16, offset int64, text string) error {
	_, err := t.memory.WriteAt([]byte(text), ticketsOffset+int64(slot)*slotBytes+offset)
	return err
}
