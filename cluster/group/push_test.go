// SPDX-License-Identifier: Apache-2.0

package group

import (
	"context"
	"encoding/json"
	"testing"
)

// TestADelayedPushAnswersNoLaterRequest: the index of a delayed push may be older than what a proxy has seen meanwhile.
func TestADelayedPushAnswersNoLaterRequest(t *testing.T) {
	t.Parallel()
	n := nodes(t, 1)[0]
	n.start()
	answered := map[string]uint64{}
	send := func(p push) (waiting []string) {
		body, err := json.Marshal(p)
		if err == nil {
			body, err = n.handlePush(context.Background(), n.id, body)
		}
		if err != nil || json.Unmarshal(body, &waiting) != nil {
			t.Fatalf("%s, %v", body, err)
		}
		return waiting
	}
	wait := func(ticket string) { n.pushes.waiting.Store(ticket, func(index uint64) { answered[ticket] = index }) }
	wait("early")
	collected := send(push{})
	wait("late")
	left := send(push{Tickets: collected, Index: 7})
	if len(answered) != 1 || answered["early"] != 7 || len(left) != 1 || left[0] != "late" {
		t.Errorf("it answers %v, and leaves %v", answered, left)
	}
}
