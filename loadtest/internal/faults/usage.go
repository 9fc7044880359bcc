// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"fmt"
	"os"
	"runtime"
)

// usage is the time that the computer's processors have spent since its start, in ticks.
type usage struct{ busy, all float64 }

// readUsage returns the zero value if the kernel does not tell.
func readUsage() usage {
	text, _ := os.ReadFile("/proc/stat")
	var user, nice, system, idle, waiting, hard, soft, stolen float64
	_, _ = fmt.Sscanf(string(text), "cpu %f %f %f %f %f %f %f %f", &user, &nice, &system, &idle, &waiting, &hard, &soft,
		&stolen)
	busy := user + nice + system + hard + soft + stolen
	return usage{busy, busy + idle + waiting}
}

// coresSince returns the mean number of cores that were busy since an earlier reading, with any work.
func coresSince(before usage) float64 {
	now := readUsage()
	return float64(runtime.NumCPU()) * (now.busy - before.busy) / max(1, now.all-before.all)
}
