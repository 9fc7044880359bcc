// SPDX-License-Identifier: Apache-2.0

// Package cgroup reads the limits of the container and of the machine in which a program runs.
package cgroup

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Own is the directory at which a container sees its own cgroup.
const Own = "/sys/fs/cgroup"

// MemoryLimit returns the memory limit of a cgroup in bytes, or 0 if there is no limit.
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

// MeminfoPath is the file in which Linux reports the machine's memory usage.
const MeminfoPath = "/proc/meminfo"

// defaultAvailableMemory is used if the machine does not report its available memory.
const defaultAvailableMemory = 4 << 30

// AvailableMemory returns the memory that a machine can give to programs without swapping, in bytes.
func AvailableMemory(meminfo string) int64 {
	text, _ := os.ReadFile(meminfo)
	_, rest, _ := strings.Cut(string(text), "MemAvailable:")
	number, _, _ := strings.Cut(rest, "kB")
	kib, err := strconv.ParseInt(strings.TrimSpace(number), 10, 64)
	if err != nil {
		return defaultAvailableMemory
	}
	return kib << 10
}
