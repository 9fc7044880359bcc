// SPDX-License-Identifier: Apache-2.0

package studies

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/seeded"
)

// faults are chosen so that each study detects one of them.
var faults = []seeded.Fault{
	{Name: "each xDS response is half a second late", File: "xds/stream.go",
		Right: "func (s *stream) send(r *response) error {\n",
		Wrong: "func (s *stream) send(r *response) error {\ntime.Sleep(500 * time.Millisecond)\n"},
	{Name: "heartbeats are busy", File: "cmd/replica/internal/session/heartbeat.go",
		Right: "	ctx, cancel := context.WithTimeout(ctx, time.Second)\n",
		Wrong: "for began := time.Now(); time.Since(began) < 40*time.Millisecond; {\n}\n" +
			"ctx, cancel := context.WithTimeout(ctx, time.Second)\n"},
	{Name: "statuses wait for long", File: "cluster/status/writer.go",
		Right: "settleDelay = 300 * time.Millisecond", Wrong: "settleDelay = 6 * time.Second"},
	{Name: "elections begin late", File: "cmd/replica/config.go",
		Right: `usage: "Raft's heartbeat timeout", fallback: "1s"`,
		Wrong: `usage: "Raft's heartbeat timeout", fallback: "8s"`},
	{Name: "each request passes 600 more filters", File: "translate/envoy/order.go",
		Right: "	httpfilter.Add(m, httpfilter.Always, configs)\n",
		Wrong: "	httpfilter.Add(m, httpfilter.Always, configs)\n" +
			"	for range 600 {\nhttpfilter.Insert(m, CORSFilter, configs[CORSFilter]).Disabled = false\n}\n"},
	{Name: "broken watches are resumed late", File: "cluster/kubeclient/link.go",
		Right: "func (p *pacer) wait(ctx context.Context) {\n",
		Wrong: "func (p *pacer) wait(ctx context.Context) {\nsleep(ctx, 40*time.Second)\n"},
	{Name: "connections are not retried", File: "translate/envoy/retry.go",
		Right: "const connectAttempts = 20\n", Wrong: "const connectAttempts = 1\n"},
}

// TestMeasureStudiesShowFaults runs the quick form of every study with all faults, and compares it with the results of
// a correct version. Each study must fail, or have a metric that is much worse.
func TestMeasureStudiesShowFaults(t *testing.T) {
	overlay := seeded.Overlay(t, faults...) // fails if the source has changed in these places
	if os.Getenv("FLEETGATE_MEASURE") == "" {
		t.Skip("takes a quarter of an hour: make measure does it")
	}
	dir := t.TempDir()
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -overlay="+overlay) // also for the image that the studies build
	for _, name := range []string{"fleetgate", "loadtest"} {
		if _, err := build.Command(t.Context(), name, dir); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.Command(filepath.Join(dir, "loadtest"), "run", "all", "--quick",
		"--local="+filepath.Join(dir, "kubernetes"), "--out", filepath.Join(dir, "results")).CombinedOutput(); err != nil {
		t.Logf("%v\n%s", err, out) // faults may make a study fail
	}
	t.Run("lost-pod loses connections", func(t *testing.T) { // A correct version loses none, so no ratio shows this.
		faulty, err := result.Read(filepath.Join(dir, "results", "lost-pod"))
		if err != nil {
			t.Fatal(err)
		}
		if medians(faulty)["lost-unreceived"] == 0 {
			t.Error("no connection is lost without retries")
		}
	})
	sound, err := result.ReadAll("../results/quick")
	if err != nil {
		t.Fatal(err)
	}
	for _, run := range sound {
		t.Run(run.Study, func(t *testing.T) {
			faulty, err := result.Read(filepath.Join(dir, "results", run.Study))
			if err != nil {
				t.Fatal(err)
			}
			if faulty.Partial != "" {
				t.Logf("it fails: %s", faulty.Partial)
				return
			}
			const far = 2
			if metric, ratio := worst(run, faulty); ratio < far {
				t.Errorf("no metric shows a fault; the worst is %s, %.1f times that of a sound version", metric, ratio)
			} else {
				t.Logf("%s is %.1f times that of a sound version", metric, ratio)
			}
		})
	}
}

// worst returns the metric of Fleetgate that became worse by the largest factor, and that factor.
func worst(sound, faulty *result.Run) (metric string, ratio float64) {
	before, after := medians(sound), medians(faulty)
	for name, value := range before {
		if after[name] > ratio*value && value > 0 {
			metric, ratio = name, after[name]/value
		}
	}
	return metric, ratio
}

// medians returns the median over all sizes of each of Fleetgate's metrics for which less is better.
func medians(run *result.Run) map[string]float64 {
	values := map[string][]float64{}
	for _, s := range run.Series {
		if m := result.Find(s.Metric); s.Subject == result.Fleetgate && !m.Context && !m.More {
			values[s.Metric] = append(values[s.Metric], s.Values...)
		}
	}
	all := map[string]float64{}
	for metric, v := range values {
		slices.Sort(v)
		all[metric] = v[len(v)/2]
	}
	return all
}
