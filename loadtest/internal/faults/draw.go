// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// parameterSource returns the source from which a fault draws its parameters. Each fault of a trial has its own source,
// so its parameters do not depend on the progress of the other fault.
func parameterSource(seed uint64, trial, fault int) *rand.Rand {
	return rand.New(rand.NewPCG(seed, uint64(fault+1)<<32|uint64(trial)))
}

func oneOf[T any](random *rand.Rand, all ...T) T { return all[random.IntN(len(all))] }

// upTo draws a whole number of milliseconds.
func upTo(random *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(random.Int64N(limit.Milliseconds()+1)) * time.Millisecond
}

// noteDrawn adds parameters to the fault's result.
func (f *fault) noteDrawn(format string, args ...any) {
	if f.drawn != "" {
		f.drawn += "; "
	}
	f.drawn += fmt.Sprintf(format, args...)
	f.log.Info("drawn", "fault", f.drawn)
}
