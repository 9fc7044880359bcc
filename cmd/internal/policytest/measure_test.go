// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/local"
)

// measuring reports whether the measurements run in full. Otherwise they run in a small form, which shows that their
// steps still work, and whose figures mean nothing.
func measuring() bool { return os.Getenv("FLEETGATE_MEASURE") == "1" }

// size returns the size of a measurement, or that of its small form.
func size(full, small int) int {
	if measuring() {
		return full
	}
	return small
}

// load sends one request of a measurement, which must be answered with 200. The small form repeats it until then,
// because a server that Envoy asks may miss its deadline on a busy machine.
func (r *rig) load(line string, headers ...string) {
	r.t.Helper()
	if measuring() {
		r.answers("200", line, headers...)
	} else {
		r.becomes("200", line, headers...)
	}
}

// envoyUsage returns what Envoy has used.
func (r *rig) envoyUsage() local.Usage {
	if r.pid == 0 {
		r.pid = r.findEnvoy()
	}
	usage, err := local.UsageOf(r.pid)
	r.must(err)
	return usage
}

// findEnvoy returns the ID of the process whose arguments name the bootstrap of this rig.
func (r *rig) findEnvoy() int {
	var info struct {
		Options struct {
			Bootstrap string `json:"config_path"`
		} `json:"command_line_options"`
	}
	r.must(json.Unmarshal([]byte(r.adminPage("/server_info")), &info))
	files, err := filepath.Glob("/proc/[0-9]*/cmdline")
	r.must(err)
	for _, file := range files {
		if args, _ := os.ReadFile(file); strings.Contains(string(args), "-c\x00"+info.Options.Bootstrap+"\x00") {
			pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			r.must(err)
			return pid
		}
	}
	r.t.Fatalf("no process has the bootstrap %q", info.Options.Bootstrap)
	return 0
}

// medianCPU returns Envoy's CPU time for some work.
func (r *rig) medianCPU(work func(round int)) time.Duration {
	var all []time.Duration
	for round := range size(9, 1) {
		before := r.envoyUsage().CPU
		work(round)
		all = append(all, r.envoyUsage().CPU-before)
	}
	slices.Sort(all)
	return all[len(all)/2]
}

// requestCPU returns Envoy's CPU time for one request.
func (r *rig) requestCPU(line string, headers ...string) time.Duration {
	requests := size(1000, 2)
	return r.medianCPU(func(int) {
		for range requests {
			r.load(line, headers...)
		}
	}) / time.Duration(requests)
}
