// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"encoding/hex"
	"io"
	"strings"
	"unicode"
)

// A worker of Envoy draws a random ticket for credentials that it does not know, and sends it with the question. If the
// agent admits them, it writes the ticket and its answer into the slot that the ticket names. The worker repeats that
// answer for the same credentials while the slot stays as it is. So the agent revokes an answer by clearing its slot,
// and the shared memory has neither credentials nor their hashes.
//
// A slot has the ticket, the header to remove, a zero byte, the name of the user or client, and more zeros.
const (
	ticketSlots = 1 << 16
	ticketBytes = 32 // hexadecimal digits, of which the first four are the number of the slot
	slotBytes   = 128
)

// tickets are the answers that Envoy may repeat. The zero value grants none. Credentials.mu guards them.
type tickets struct {
	memory  io.WriterAt
	holders map[uint16]holder
}

// holder is the content of a slot.
type holder struct {
	ticket string
	secret *secret
}

// grant lets Envoy repeat that a version of a secret admits a user. It does nothing if that version is revoked, or if
// the answer does not fit.
func (t *tickets) grant(s *secret, ticket, removed, name string) {
	number, err := hex.DecodeString(ticket)
	answer := removed + "\x00" + name
	if t.memory == nil || s.revoked || err != nil || len(ticket) != ticketBytes || name == "" ||
		ticketBytes+len(answer) >= slotBytes || strings.ContainsFunc(name, unicode.IsControl) {
		return
	}
	slot := uint16(number[0])<<8 | uint16(number[1])
	if t.holders[slot].ticket == ticket {
		return
	}
	t.clear(slot)
	if s.slots == nil {
		s.slots = map[uint16]struct{}{}
	}
	// The ticket comes last, so that no worker finds it beside another answer.
	if t.write(slot, ticketBytes, answer+strings.Repeat("\x00", slotBytes-ticketBytes-len(answer))) == nil &&
		t.write(slot, 0, ticket) == nil {
		t.holders[slot], s.slots[slot] = holder{ticket, s}, struct{}{}
	}
}

// revoke ends the answers of a version of a secret. Checks that are still under way get no ticket.
func (t *tickets) revoke(s *secret) {
	s.revoked = true
	for slot := range s.slots {
		t.clear(slot)
	}
}

// close revokes all answers, and grants no more.
func (t *tickets) close() {
	for slot := range t.holders {
		t.clear(slot)
	}
	t.memory = nil
}

func (t *tickets) clear(slot uint16) {
	h, taken := t.holders[slot]
	if !taken {
		return
	}
	// The page has been written before, so this needs no memory. Should it fail, Envoy must end with this process.
	if err := t.write(slot, 0, strings.Repeat("\x00", ticketBytes)); err != nil {
		panic("a cached auth result cannot be revoked: " + err.Error())
	}
	delete(t.holders, slot)
	delete(h.secret.slots, slot)
}

func (t *tickets) write(slot uint16, offset int64, text string) error {
	_, err := t.memory.WriteAt([]byte(text), ticketsAt+int64(slot)*slotBytes+offset)
	return err
}
