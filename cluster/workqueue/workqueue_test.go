package workqueue

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestAPanicIsAFailureOfOneObject: that object is retried, and the others are reconciled all the same.
func TestAPanicIsAFailureOfOneObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bad, good := ID{"n", "bad"}, ID{"n", "good"}
		q, looks := NewQueue(), map[ID]int{}
		var mu sync.Mutex
		look := func(id ID) {
			mu.Lock()
			defer mu.Unlock()
			if looks[id]++; id == bad && looks[id] < 3 {
				panic("a bug")
			}
			q.Record(Attempt{Of: id}, nil)
		}
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() { defer close(ended); q.Work(ctx, look) }()
		q.Add(bad[0], bad[1])
		q.Add(good[0], good[1])
		time.Sleep(time.Minute)
		stop()
		<-ended
		if looks[bad] != 3 || looks[good] != 1 {
			t.Errorf("reconciled %v, want the bad object three times and the good one once", looks)
		}
	})
}

// TestASlowObjectDelaysNoOther: a request to an API server may hang until its timeout.
func TestASlowObjectDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, begun, hangs := NewQueue(), make(chan string, 10), make(chan struct{})
		go q.Work(t.Context(), func(id ID) {
			if begun <- id[1]; id[1] == "slow" {
				<-hangs
			}
		})
		for _, name := range []string{"slow", "slow", "quick"} {
			q.Add("n", name)
			synctest.Wait()
		}
		if len(begun) != 2 || <-begun != "slow" || <-begun != "quick" {
			t.Error("while an attempt hangs, other objects must be reconciled, and its own must not")
		}
		close(hangs)
		if synctest.Wait(); len(begun) != 1 {
			t.Errorf("a change during an attempt causes %d more, want one", len(begun))
		}
	})
}

// TestAChangeDuringAFailingAttemptWaitsForTheBackoff: otherwise an object that keeps changing would have none.
func TestAChangeDuringAFailingAttemptWaitsForTheBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, results := NewQueue(), make(chan error)
		defer close(results)
		go q.Work(t.Context(), func(id ID) { q.Record(Attempt{Of: id}, <-results) })
		for range 2 {
			q.Add("n", "a")
			synctest.Wait()
		}
		results <- errors.New("refused")
		failed := time.Now()
		results <- nil
		if paused := time.Since(failed); paused < shortest*3/4 || paused > 2*shortest {
			t.Errorf("the next attempt began after %v", paused)
		}
	})
}
