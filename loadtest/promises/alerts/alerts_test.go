// SPDX-License-Identifier: Apache-2.0

package alerts

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/loadtest/internal/prometheus"
)

const (
	deploy   = "../../../deploy/"
	runbooks = "https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#"
)

type rule struct {
	Alert, Expr         string
	For                 model.Duration
	Labels, Annotations map[string]string
}

// unitTest is a test of promtool.
type unitTest struct {
	Series []struct{ Series string } `json:"input_series"`
	Checks []struct {
		Time   model.Duration `json:"eval_time"`
		Name   string         `json:"alertname"`
		Alerts []any          `json:"exp_alerts"`
	} `json:"alert_rule_test"`
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func rules(t *testing.T) (all []rule) {
	var file struct{ Groups []struct{ Rules []rule } }
	if err := yaml.Unmarshal([]byte(read(t, deploy+"chart/alerts.yaml")), &file); err != nil || len(file.Groups) == 0 {
		t.Fatalf("there are no rules: %v", err)
	}
	for _, g := range file.Groups {
		all = append(all, g.Rules...)
	}
	return all
}

func testFiles(t *testing.T) []string {
	files, err := filepath.Glob("testdata/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("there are no tests: %v", err)
	}
	return files
}

func unitTests(t *testing.T) (all []unitTest) {
	for _, name := range testFiles(t) {
		var file struct{ Tests []unitTest }
		if err := yaml.Unmarshal([]byte(read(t, name)), &file); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		all = append(all, file.Tests...)
	}
	return all
}

func TestPromtool(t *testing.T) {
	rules(t) // go test caches a result until a file changes that the test itself has read
	unitTests(t)
	args := append([]string{"test", "rules"}, testFiles(t)...)
	cmd := exec.CommandContext(t.Context(), prometheus.Promtool(t), args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestEachAlertFiresAndKeepsQuiet does not count a check that expects no alert before the rule's wait is over.
func TestEachAlertFiresAndKeepsQuiet(t *testing.T) {
	tests := unitTests(t)
	for _, r := range rules(t) {
		fires, quiet := false, false
		for _, test := range tests {
			for _, c := range test.Checks {
				if c.Name == r.Alert && len(test.Series) > 0 {
					fires, quiet = fires || len(c.Alerts) > 0, quiet || len(c.Alerts) == 0 && c.Time > r.For
				}
			}
		}
		if !fires || !quiet {
			t.Errorf("%s needs two checks in testdata: one in which it fires (%v), and one in which it does not (%v)",
				r.Alert, fires, quiet)
		}
	}
}

func TestEachAlertHasARunbook(t *testing.T) {
	page, all := read(t, deploy+"docs/alerts.md"), rules(t)
	for _, r := range all {
		if !strings.Contains(page, "\n### "+r.Alert+"\n\n**Effect on traffic:** ") {
			t.Errorf("alerts.md needs a section %s that begins with its effect on traffic", r.Alert)
		}
		if want := runbooks + strings.ToLower(r.Alert); r.Annotations["runbook_url"] != want {
			t.Errorf("the runbook_url of %s must be %s", r.Alert, want)
		}
		if r.Annotations["summary"] == "" ||
			!slices.Contains([]string{"critical", "warning", "info"}, r.Labels["severity"]) {
			t.Errorf("%s needs a summary and a severity", r.Alert)
		}
	}
	if sections := strings.Count(page, "\n### "); sections != len(all) {
		t.Errorf("alerts.md has %d runbooks for %d alerts", sections, len(all))
	}
}

var (
	tableRow   = regexp.MustCompile("(?m)^\\| `(fleetgate_\\w+)` \\|([^|]*)\\|")
	metricName = regexp.MustCompile(`\bfleetgate_\w+`)
	labelName  = regexp.MustCompile(`(\w+)=~?"`)

	// shorthands are those of the table in monitoring.md.
	shorthands = strings.NewReplacer("*route*", "route_namespace route_kind route rule match",
		"*backend*", "backend_namespace backend_kind backend backend_port variant", ",", " ")
)

// documented returns the labels of each series in the manual. Other tests compare its tables with what is served.
func documented(t *testing.T) map[string][]string {
	out := map[string][]string{"up": nil}
	for _, row := range tableRow.FindAllStringSubmatch(
		read(t, deploy+"docs/metrics.md")+read(t, deploy+"docs/monitoring.md"), -1) {
		labels := strings.Fields(shorthands.Replace(row[2]))
		out[row[1]], out[row[1]+"_bucket"] = labels, append(labels, "le")
	}
	return out
}

// TestAlertsUseMetricsThatExist also checks the labels of the series with which promtool makes them fire.
func TestAlertsUseMetricsThatExist(t *testing.T) {
	known := documented(t)
	for _, r := range rules(t) {
		for _, name := range metricName.FindAllString(r.Expr, -1) {
			if _, ok := known[name]; !ok {
				t.Errorf("%s uses the metric %s, which does not exist", r.Alert, name)
			}
		}
	}
	ofTargets := []string{"job", "namespace", "pod", "gateway", "member"} // Each series of an Envoy has the last.
	for _, test := range unitTests(t) {
		for _, s := range test.Series {
			name, _, _ := strings.Cut(s.Series, "{")
			for _, label := range labelName.FindAllStringSubmatch(s.Series, -1) {
				if !slices.Contains(known[name], label[1]) && !slices.Contains(ofTargets, label[1]) {
					t.Errorf("a test gives %s the label %s, which it does not have", name, label[1])
				}
			}
		}
	}
}
