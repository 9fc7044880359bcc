// SPDX-License-Identifier: Apache-2.0

// Package cgroup reads the limits of the container and of the machine in which a program runs.
package cgroup

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Own is where a container sees its control group.
const Own = "/sys/fs/cgroup"

// MemoryLimit returns the memory limit of a control group in bytes, 0 = none.
func MemoryLimit(cgroup string) int64 {
	for _, file := range []string{"memory.max", "memory/memory.limit_in_bytes"} { // cgroup v2, v1
		text, err := os.ReadFile(filepath.Join(cgroup, file))
		if err != nil {
			continue
		}
		limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		if err != nil || limit >= 1<<60 { // "max" in v2, a huge number in v1
			return 0
		}
		return limit
	}
	return 0
}

// Meminfo is where Linux describes the memory of the machine.
const Meminfo = "/proc/meminfo"

// assumed stands in for the available memory of a machine that does not tell.
const assumed = 4 << 30

// Available returns the memory that a machine can give to programs without swapping, in bytes.
func Available(meminfo string) int64 {
	text, _ := os.ReadFile(meminfo)
	_, rest, _ := strings.Cut(string(text), "MemAvailable:")
	number, _, _ := strings.Cut(rest, "kB")
	kib, err := strconv.ParseInt(strings.TrimSpace(number), 10, 64)
	if err != nil {
		return assumed
	}
	return kib << 10
}
