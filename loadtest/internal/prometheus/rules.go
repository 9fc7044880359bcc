// SPDX-License-Identifier: Apache-2.0

package prometheus

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// forFieldPattern matches the "for" field of an alerting rule.
var forFieldPattern = regexp.MustCompile(`(?m)^( +for:) \w+$`)

// FastFiringRules writes a copy of the chart's alerting rules in which every "for" field is set to wait, such as "5s",
// and returns the file's path. The expressions are unchanged.
func FastFiringRules(t testing.TB, wait string) (file string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repositoryRoot(t), "deploy", "chart", "alerts.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	file = filepath.Join(t.TempDir(), "alerts.yaml")
	if err := os.WriteFile(file, forFieldPattern.ReplaceAll(text, []byte("$1 "+wait)), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// FiredAlerts returns the sorted names of the alerts that have fired within a period such as "1h". It fails the test if
// Prometheus has no rules, or could not evaluate a rule.
func (s *Server) FiredAlerts(t testing.TB, period string) (names []string) {
	t.Helper()
	var data struct {
		Groups []struct {
			Rules []struct{ Name, Health, LastError string }
		}
	}
	if err := s.Get("rules", &data); err != nil || len(data.Groups) == 0 {
		t.Fatalf("Prometheus has no rules: %v", err)
	}
	for _, group := range data.Groups {
		for _, rule := range group.Rules {
			if rule.Health != "ok" {
				t.Errorf("the health of %s is %s: %s", rule.Name, rule.Health, rule.LastError)
			}
		}
	}
	samples, err := s.Query(`count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[` + period + `]))`)
	if err != nil {
		t.Fatal(err)
	}
	for _, sample := range samples {
		names = append(names, string(sample.Metric["alertname"]))
	}
	slices.Sort(names)
	return names
}
