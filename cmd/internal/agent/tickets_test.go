// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// slots is the shared memory.
type slots []byte

func (m slots) WriteAt(p []byte, at int64) (int, error) { return copy(m[at:], p), nil }

// answer returns what a worker finds for a ticket, "" = nothing.
func (m slots) answer(number int, ticket string) string {
	answer, found := strings.CutPrefix(string(m[authCacheOffset+number*authCacheSlotBytes:][:authCacheSlotBytes]), ticket)
	if !found {
		return ""
	}
	return strings.TrimRight(answer, "\x00")
}

// A slot never has an answer of a replaced secret, or a part of another ticket's answer, however late a check ends and
// however many tickets meet in it.
func TestRandomTickets(t *testing.T) {
	type granted struct {
		slot           int
		ticket, answer string
		by             *secretVersion
	}
	random, memory := rand.New(rand.NewPCG(1, 0)), make(slots, bucketsOffset)
	c := &Credentials{cache: authCache{memory, map[uint16]authCacheEntry{}}}
	var versions []*secretVersion
	var all []granted
	live := 0
	for i := range 500 {
		if name := fmt.Sprint("secret", random.IntN(3)); i == 0 || random.IntN(5) == 0 {
			c.Set(name, fmt.Sprint(i), nil)
			versions = append(versions, c.secrets[name])
		}
		g := granted{slot: []int{0, 1, 2, authCacheSlots - 1}[random.IntN(4)],
			by: versions[max(0, len(versions)-1-random.IntN(4))]}
		user := strings.Repeat("u", 1+random.IntN(100))
		g.ticket, g.answer = fmt.Sprintf("%04x%028x", g.slot, i), "authorization\x00"+user
		c.cache.add(g.by, g.ticket, "authorization", user)
		all = append(all, g)
		if memory.answer(g.slot, g.ticket) != "" {
			live++
		}
		for _, g := range all {
			if got := memory.answer(g.slot, g.ticket); got != "" && (got != g.answer || c.secrets[g.by.name] != g.by) {
				t.Fatalf("step %d: ticket %s of version %s has the answer %q", i, g.ticket, g.by.version, got)
			}
		}
	}
	c.cache.close()
	for _, g := range all {
		if memory.answer(g.slot, g.ticket) != "" {
			t.Errorf("ticket %s outlasts the agent", g.ticket)
		}
	}
	if live < 100 {
		t.Errorf("only %d tickets were granted", live)
	}
}

func TestWhatGetsNoTicket(t *testing.T) {
	valid := strings.Repeat("0", authCacheIDLength)
	for _, c := range [][2]string{{"", "ann"}, {"00", "ann"}, {valid + "00", "ann"}, {valid[1:] + "x", "ann"},
		{valid, ""}, {valid, "ann\x00"}, {valid, "ann\r\nx: y"},
		{valid, strings.Repeat("u", authCacheSlotBytes-authCacheIDLength-1)}} {
		all := authCache{make(slots, authCacheOffset+authCacheSlotBytes), map[uint16]authCacheEntry{}}
		all.add(&secretVersion{}, c[0], "", c[1])
		if len(all.entries) > 0 {
			t.Errorf("ticket %q is granted to %q", c[0], c[1])
		}
	}
}
