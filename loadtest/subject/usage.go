// SPDX-License-Identifier: Apache-2.0

package subject

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/study"
)

// ticks is the number of clock ticks per second in /proc, on every Linux that Go supports.
const ticks = 100

// pods reads the resource usage of pods. The files NAMESPACE/POD/CONTAINER below pids contain the process IDs of
// containers, in the PID namespace of the proc file system at proc.
type pods struct {
	proc, pids string
	patterns   map[study.Role][]string // NAMESPACE/POD, in the syntax of filepath.Match
}

func (p pods) usage(context.Context) (map[study.Role]study.Usage, error) {
	all := map[study.Role]study.Usage{}
	for role, patterns := range p.patterns {
		var sum study.Usage
		running := map[string]bool{} // by the directory of the pod
		for _, pattern := range patterns {
			files, err := filepath.Glob(filepath.Join(p.pids, pattern, "*"))
			if err != nil {
				return nil, fmt.Errorf("pods %s: %w", pattern, err)
			}
			for _, f := range files {
				pid, err := os.ReadFile(f)
				if err != nil {
					continue // the pod was deleted
				}
				before := sum.Memory
				if err := tree(p.proc, strings.TrimSpace(string(pid)), programs[role], &sum); err != nil {
					return nil, err
				}
				if sum.Memory > before { // otherwise, its process has ended
					running[filepath.Dir(f)] = true
				}
			}
		}
		if sum.Replicas = len(running); sum.Replicas > 0 {
			all[role] = sum
		}
	}
	return all, nil
}

// programs names the one program of a role that counts as its largest process. The helper beside a small Envoy can be
// larger than it.
var programs = map[study.Role]string{study.Proxy: "envoy"}

// tree adds the usage of a process and all its descendants. Unless program is "", only processes of that name count for
// the largest and the peak.
func tree(proc, pid, program string, sum *study.Usage) error {
	dir := filepath.Join(proc, pid)
	stat, err := os.ReadFile(filepath.Join(dir, "stat"))
	if errors.Is(err, fs.ErrNotExist) || pid == "" {
		return nil // the process has ended
	} else if err != nil {
		return err
	}
	one, err := parseStat(string(stat))
	if err != nil {
		return fmt.Errorf("%s/stat: %w", dir, err)
	}
	// The threads' times are exact, but lack those of threads that have ended.
	sum.CPU, sum.Memory = sum.CPU+max(one.CPU, threadTime(dir)), sum.Memory+one.Memory
	status, _ := os.ReadFile(filepath.Join(dir, "status")) // fails if the process has ended
	anonymous := statusBytes(string(status), "RssAnon")
	sum.Anonymous += anonymous
	if program == "" || strings.Contains(string(stat), "("+program+")") {
		sum.Largest, sum.LargestAnonymous = max(sum.Largest, one.Memory), max(sum.LargestAnonymous, anonymous)
		sum.Peak = max(sum.Peak, one.Memory, statusBytes(string(status), "VmHWM"))
	}
	threads, err := filepath.Glob(filepath.Join(dir, "task", "*", "children"))
	if err != nil {
		return err
	}
	for _, t := range threads {
		children, _ := os.ReadFile(t) // fails if the thread has ended, which then has no children
		for _, child := range strings.Fields(string(children)) {
			if err := tree(proc, child, program, sum); err != nil {
				return err
			}
		}
	}
	return nil
}

// threadTime returns the CPU time of the running threads of a process, which the scheduler counts in nanoseconds.
func threadTime(dir string) time.Duration {
	var sum time.Duration
	files, _ := filepath.Glob(filepath.Join(dir, "task", "*", "schedstat")) // fails only for a bad pattern
	for _, f := range files {
		text, _ := os.ReadFile(f) // fails if the thread has ended
		first, _, _ := strings.Cut(string(text), " ")
		if n, err := strconv.ParseInt(first, 10, 64); err == nil {
			sum += time.Duration(n)
		}
	}
	return sum
}

// statusBytes returns an amount of memory from the text of /proc/PID/status, or 0 if it has no such field.
func statusBytes(status, field string) int64 {
	_, rest, _ := strings.Cut(status, "\n"+field+":")
	number, _, _ := strings.Cut(rest, "kB")
	kib, _ := strconv.ParseInt(strings.TrimSpace(number), 10, 64)
	return kib << 10
}

// parseStat parses /proc/PID/stat. The second field, the command in parentheses, may contain spaces.
func parseStat(stat string) (study.Usage, error) {
	fields := strings.Fields(stat[strings.LastIndex(stat, ")")+1:])
	if len(fields) < 22 {
		return study.Usage{}, fmt.Errorf("only %d fields", len(fields))
	}
	var numbers [3]int64 // utime, stime, rss
	for i, at := range []int{11, 12, 21} {
		var err error
		if numbers[i], err = strconv.ParseInt(fields[at], 10, 64); err != nil {
			return study.Usage{}, err
		}
	}
	cpu := time.Duration(numbers[0]+numbers[1]) * time.Second / ticks
	return study.Usage{CPU: cpu, Memory: numbers[2] * int64(os.Getpagesize())}, nil
}
