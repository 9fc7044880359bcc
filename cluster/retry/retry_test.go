package retry

import (
	"testing"
	"time"
)

// TestJitterOnlyShortens: limits such as the time of a recovery are derived from the longest pause.
func TestJitterOnlyShortens(t *testing.T) {
	b, firsts := Backoff{First: time.Second, Longest: 10 * time.Second}, map[time.Duration]bool{}
	for range 100 {
		b.Reset()
		for i, most := range []time.Duration{1, 2, 4, 8, 10, 10, 10} {
			pause := b.Next()
			most *= time.Second
			if pause > most || pause < most*3/4 {
				t.Fatalf("pause %d is %v, want at most %v and at least three quarters of it", i, pause, most)
			}
			if i == 0 {
				firsts[pause] = true
			}
		}
	}
	if len(firsts) < 2 {
		t.Errorf("all clients pause for %v", firsts)
	}
}
