// SPDX-License-Identifier: Apache-2.0

package apps

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"
)

const lastRelease = "942debe7" // v0.6.0

var (
	baselineFlag  = flag.String("apps.baseline", lastRelease, "the commit with which the candidate is compared")
	candidateFlag = flag.String("apps.candidate", "", "the commit that is judged (default: the working tree)")
	onlyFlag      = flag.String("apps.only", "", "a regular expression for the flows to run, as APPLICATION: FLOW")
)

// knownDifferences are the flows that work directly, and that fail with the default settings of every release.
var knownDifferences = map[string]*knownDifference{
	"s3: a key with two slashes": {"SignatureDoesNotMatch",
		"Envoy merges slashes, so that //admin cannot pass a rule for /admin; see git-registry-s3.md"},
	"s3: metadata with an underscore": {"SignatureDoesNotMatch",
		"Envoy drops such headers, because many backends read x_user as x-user; see git-registry-s3.md"},
}

// form is the size of a comparison.
type form struct {
	pause   time.Duration // how long a client or a server pauses, or is busy
	payload int           // bytes of a large body, which must exceed the socket buffers of a peer that does not read
	tries   int           // how often a flow without a pause runs at least
}

var (
	shortForm = form{pause: 40 * time.Second, payload: 8 << 20, tries: 1}
	fullForm  = form{pause: 130 * time.Second, payload: 32 << 20, tries: 3}
)

// maxTries is how often a flow runs before it counts as slow.
const maxTries = 5

func measuring() bool { return os.Getenv("FLEETGATE_MEASURE") == "1" }

// TestMeasureApplications is the test that `make apps` runs. Its short form runs the same flows.
func TestMeasureApplications(t *testing.T) {
	size := shortForm
	if measuring() {
		size = fullForm
	}
	for _, f := range compare(t, size, *baselineFlag, *candidateFlag, *onlyFlag) {
		t.Error(f)
	}
}

// TestMeasureApplicationsFindFaults checks that the short form finds what v0.6.0 broke: it cut off backends that
// read nothing, removed headers with a dot, and took five seconds to close a WebSocket.
func TestMeasureApplicationsFindFaults(t *testing.T) {
	if !measuring() {
		t.Skip("it repeats the comparison with two earlier releases: run make measure")
	}
	var found []string
	for _, f := range compare(t, shortForm, "00d7cd83", "942debe7", "") {
		if f.kernel == oldKernel { // Every machine has this one, and it shows all three faults.
			found = append(found, fmt.Sprint(f.flow, ": ", f.verdict))
		}
	}
	want := []string{
		"s3: metadata with a dot: FAILS",
		"postgresql: COPY waits for a lock: FAILS",
		"websockets: the client closes: SLOW",
		"websockets: the server closes: SLOW",
		"websockets: the server reads nothing: FAILS",
		"busy gunicorn: an upload waits for the worker: FAILS",
		"kubernetes: impersonation with a dot: FAILS",
	}
	if !slices.Equal(found, want) {
		t.Errorf("found %q, want %q", found, want)
	}
}

// compare runs the flows that match a pattern on all ways, prints the table, and returns the faults.
func compare(t *testing.T, size form, baseline, candidate, only string) []finding {
	if testing.Short() {
		t.Skip("starts servers: run without -short")
	}
	rows := selectRows(t, only)
	var faults []finding
	compared := false
	// The servers end with this subtest, so that their logs do not bury the table whenever a flow fails.
	t.Run("flows", func(t *testing.T) {
		r := newRig(t, size)
		r.startWays(rows, baseline, candidate)
		r.runFlows(rows)
		fmt.Printf("\nbaseline: %s, candidate: %s, pauses: %.0f s\n", baseline, cmp.Or(candidate, "the working tree"),
			size.pause.Seconds())
		faults, compared = report(os.Stdout, rows, r.kernels), true
	})
	if !compared { // That includes a skip.
		t.Fatal("the flows were not compared")
	}
	return faults
}

// runFlows fills the rows. The flows with a pause run concurrently, and the others run one at a time. A flow that seems
// slow then gets further tries.
func (r *rig) runFlows(rows []*row) {
	var pausing sync.WaitGroup
	for _, row := range rows {
		if row.pauses {
			pausing.Go(func() { r.try(row) })
		}
	}
	for range r.size.tries {
		for _, row := range rows {
			if !row.pauses {
				r.try(row)
			}
		}
	}
	pausing.Wait()
	for range maxTries {
		for _, row := range rows {
			if row.isSlow(r.kernels) && row.results[r.direct].tries < maxTries {
				r.try(row)
			}
		}
	}
}

func selectRows(t *testing.T, only string) (rows []*row) {
	pattern, err := regexp.Compile(only)
	if err != nil {
		t.Fatalf("-apps.only: %v", err)
	}
	for _, app := range applications {
		for _, f := range app.flows {
			if r := (&row{app: app, flow: f, results: map[*way]result{}}); pattern.MatchString(r.String()) {
				rows = append(rows, r)
			}
		}
	}
	if len(rows) == 0 {
		t.Fatalf("-apps.only: no flow matches %q", only)
	}
	return rows
}

// try runs a flow once on each way. Each try begins with a different way, so that no way always runs under the same
// load.
func (r *rig) try(row *row) {
	ways := r.ways()
	tries, first := make([]result, len(ways)), row.results[r.direct].tries
	var running sync.WaitGroup
	for n := range ways {
		i := (first + n) % len(ways)
		running.Go(func() { tries[i] = r.run(ways[i], row.app, row.script) })
		if !row.pauses {
			running.Wait()
		}
	}
	running.Wait()
	for i, w := range ways {
		row.results[w] = row.results[w].with(tries[i])
	}
}

func TestKnownDifferencesNameFlows(t *testing.T) {
	rows := selectRows(t, "")
	for name := range knownDifferences {
		if !slices.ContainsFunc(rows, func(r *row) bool { return r.String() == name }) {
			t.Errorf("there is no flow %q", name)
		}
	}
}
