// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"fmt"
	"os"
	"runtime"
)

// cpuUsage is the time that the computer's CPUs have spent since boot, in ticks.
type cpuUsage struct{ busy, total float64 }

// readCPUUsage returns the current CPU counters, or the zero value if /proc/stat cannot be read.
func readCPUUsage() cpuUsage {
	text, _ := os.ReadFile("/proc/stat")
	var user, nice, system, idle, waiting, hard, soft, stolen float64
	_, _ = fmt.Sscanf(string(text), "cpu %f %f %f %f %f %f %f %f", &user, &nice, &system, &idle, &waiting, &hard, &soft,
		&stolen)
	busy := user + nice + system + hard + soft + stolen
	return cpuUsage{busy, busy + idle + waiting}
}

// busyCoresSince returns the mean number of busy cores since an earlier reading. It counts all processes on the
// computer.
func busyCoresSince(before cpuUsage) float64 {
	now := readCPUUsage()
	return float64(runtime.NumCPU()) * (now.busy - before.busy) / max(1, now.total-before.total)
}
