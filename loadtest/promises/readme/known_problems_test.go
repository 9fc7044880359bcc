// SPDX-License-Identifier: Apache-2.0

package readme

import (
	"strings"
	"testing"
)

// TestEverySeriousProblemNamesATest, so that its row goes with its cure. TestEvidenceExists looks for that test.
func TestEverySeriousProblemNamesATest(t *testing.T) {
	for line := range strings.Lines(docsPage(t, "known-problems.md")) {
		if !strings.HasPrefix(line, "| ") || strings.HasPrefix(line, "| symptom |") {
			continue
		}
		cells := strings.Split(strings.TrimSuffix(strings.TrimSpace(line[2:]), "|"), " | ")
		if len(cells) != 5 {
			t.Errorf("the row %q has %d cells, want 5", cells[0], len(cells))
			continue
		}
		switch symptom, serious, tests := cells[0], cells[3], cells[4]; {
		case serious != "yes" && serious != "no" && serious != "unclear":
			t.Errorf("the row %q must say yes, no or unclear in the column serious", symptom)
		case serious == "yes" && !namedTest.MatchString(tests):
			t.Errorf("%q is serious, so name a test that asserts the faulty outcome", symptom)
		}
	}
}
