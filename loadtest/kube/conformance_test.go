// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

// gatewayTests is the number of tests in the suite, without those for service meshes. A run with fewer has left some
// out.
const gatewayTests = 147

// inferenceTests is the number of tests in the Inference Extension's suite.
const inferenceTests = 14

// TestConformance checks that an installation from deploy/install.yaml passes the whole official suite, for the
// features that its GatewayClass publishes.
func TestConformance(t *testing.T) {
	// The suite gives Kubernetes 30 s to delete a namespace, which is too little on a busy machine. So are its 60 s
	// for a listener's status: tests that expect a Secret to be refused run beside tests that grant the same Secret, and
	// these keep their grant until their Envoys have started.
	extra := []string{"-timeout-config-overrides=DeleteTimeout:240;GatewayStatusMustHaveListeners:240"}
	passesSuite(t, suiteRun{extra: extra}, gatewayTests)
}

// TestInferenceConformance checks that such an installation passes the whole suite of the Inference Extension.
func TestInferenceConformance(t *testing.T) {
	// The cluster ends with the test, so the suite need not delete its namespaces.
	passesSuite(t, suiteRun{inference: true, extra: []string{"-cleanup-base-resources=false"}}, inferenceTests)
}

// passesSuite runs a suite in a new cluster. Exactly want tests must pass, and only those of meshes may be skipped.
func passesSuite(t *testing.T, s suiteRun, want int) {
	if testing.Short() {
		t.Skip("starts Kubernetes and runs the whole conformance suite")
	}
	program, err := build.Program(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	out := t.TempDir()
	var told bytes.Buffer
	s.Options = rig.Options{Dir: filepath.Join(t.TempDir(), "rig"), Program: program, Channel: "standard"}
	s.class, s.parallel, s.out = "fleetgate", atOnce, out
	if err := s.run(t.Context(), &told, os.Stderr); err != nil {
		log, _ := os.ReadFile(filepath.Join(out, "suite.log")) // without the log, the output must do
		t.Errorf("%v\n%s\n%s", err, told.String(), failures(string(log)))
	}
	results, err := os.ReadFile(filepath.Join(out, "results.tsv"))
	if err != nil {
		t.Fatal(err)
	}
	passed := 0
	for line := range strings.Lines(string(results)) {
		outcome, rest, _ := strings.Cut(line, "\t")
		if outcome == "pass" {
			passed++
		} else if !strings.HasPrefix(rest, "Mesh") {
			t.Errorf("%s: %s", outcome, rest)
		}
	}
	if passed != want {
		t.Errorf("%d tests passed, want %d", passed, want)
	}
}

// failures returns the lines of a suite's log that explain failures.
func failures(log string) string {
	var b strings.Builder
	for line := range strings.Lines(log) {
		if strings.Contains(line, "Error:") || strings.Contains(line, "--- FAIL") ||
			strings.Contains(line, "Error Trace") {
			b.WriteString(line)
		}
	}
	return b.String()
}
