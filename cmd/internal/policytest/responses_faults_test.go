// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/seeded"
)

// TestMeasureResponsesFindFaults removes one safeguard at a time, and checks that the generator finds the resulting
// harm.
func TestMeasureResponsesFindFaults(t *testing.T) {
	const script, bank = "translate/envoy/oneform.lua", "the bank's client gets"
	faults := map[string]struct {
		seeded.Fault
		harm string
	}{
		"any 101 passes": {seeded.Fault{File: script, Right: `status == 101 and asked == "upgrade" and upgrades`,
			Wrong: "status == 101"}, "a stranger reaches vault"},
		"a body follows a 204":   {seeded.Fault{File: script, Right: "if body then body:setBytes(why) end"}, bank},
		"a failed upgrade stays": {seeded.Fault{File: script, Right: `headers:remove("upgrade")`}, bank},
		"a local reply has any form": {seeded.Fault{File: "translate/envoy/listener.go", Right: "localReplies(),",
			Wrong: "nil,"}, bank + "|a client gets 101"},
		"a proxy gets interim responses": {seeded.Fault{File: "translate/envoy/listener.go", Right: "!behindProxy &&",
			Wrong: "true &&"}, bank},
		"Envoy reads any flood": {seeded.Fault{File: "translate/envoy/held.lua", Right: "held >= limit", Wrong: "false"},
			"one exchange holds"},
		"a processor changes the method": {seeded.Fault{File: "translate/envoy/processor.go",
			Right: "if before then", Wrong: "if false then"}, "the backend gets the method"},
		"a processor holds a picker's headers": {seeded.Fault{File: "translate/picker.go", Right: "s.weight > 0 }",
			Wrong: "false }"}, "polite servers yield 200"},
		"a picker leaves with a response": {seeded.Fault{File: "translate/envoy/picker.lua",
			Right: "if sent[sentResponseBody] then", Wrong: "if false then"}, "polite servers yield 200"},
		"a body without headers reaches a processor": {seeded.Fault{File: "translate/envoy/processor.go",
			Right: "append(p.filters(streamed), holdHeadlessBody)", Wrong: "p.filters(streamed)"}, "Envoy has crashed"},
	}
	for _, each := range faults {
		seeded.Overlay(t, each.Fault) // fails if the source has changed in this place
	}
	if !measuring() {
		t.Skip("make measure runs it: each fault needs a build of its own")
	}
	for _, name := range slices.Sorted(maps.Keys(faults)) {
		t.Run(name, func(t *testing.T) {
			short := exec.CommandContext(t.Context(), "go", "test", "-overlay", seeded.Overlay(t, faults[name].Fault),
				"-vet=off", "-count=1", "-run=^TestMeasureResponsesBehindNginx$", ".", "-responses.gateways=20",
				"-responses.harm="+faults[name].harm)
			short.Env = append(short.Environ(), "FLEETGATE_MEASURE=0")
			out, _ := short.CombinedOutput() // It must fail.
			found := regexp.MustCompile(`(?s)FAIL: \S+seed_(\d+).*?harm: ((?:` + faults[name].harm + `)[^\n]{0,100})`).
				FindSubmatch(out)
			if found == nil {
				t.Fatalf("the generator finds no such harm:\n%.3000s", out)
			}
			t.Logf("seed %s: %s", found[1], found[2])
		})
	}
}
