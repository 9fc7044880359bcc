// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/model"
)

func TestCompletionsHaveTheStatedLoad(t *testing.T) {
	s := completions{Servers: 3, Load: 0.7, Requests: 100_000}
	var work, end time.Duration
	for _, a := range s.draw(rand.New(rand.NewPCG(1, 0))) {
		work, end = work+time.Duration(a.tokens)*model.TokenTime, a.at
	}
	if got := work.Seconds() / end.Seconds() / float64(s.Servers*model.Slots); math.Abs(got-s.Load) > 0.01 {
		t.Errorf("the load is %.3f, want %v", got, s.Load)
	}
}
