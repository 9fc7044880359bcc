// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestLeaseEndsDuringAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leads, asked := true, 0
		l := &lease{confirm: func(context.Context) bool { asked++; return leads }}
		for range 3 {
			if err := l.await(t.Context()); err != nil || asked != 1 {
				t.Fatalf("a leader gets %v after %d confirmations", err, asked)
			}
		}
		time.Sleep(leaseTime)
		leads = false
		term, end := context.WithTimeout(t.Context(), time.Minute)
		defer end()
		if l.await(term) == nil {
			t.Error("a former leader may write")
		}
	})
}
