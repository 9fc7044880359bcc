package schema

import (
	"os/exec"
	"regexp"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/seeded"
)

// TestMeasureMistakesFindFaults: with one mechanism taken out at a time, the generator finds a mistake that does harm.
func TestMeasureMistakesFindFaults(t *testing.T) {
	found := regexp.MustCompile(
		`-mistakes.first (\d+): (.*)\n\s*(a route opens|one tenant harms another|a policy has no effect|` +
			`a tenant takes a hostname)`)
	faults := []seeded.Fault{
		{Name: "an invalid listener loses its hostname", File: "translate/assemble/listener.go",
			Right: "l.claims = g.claims(l)", Wrong: ""},
		{Name: "an invalid match is left out", File: "translate/claims.go",
			Right: "if !r.restrictsAccess() {", Wrong: "if true {"},
		{Name: "the oldest tenant decides a port's protocol", File: "translate/assemble/election.go",
			Right: "if b.gatewayListeners > 0 || len(b.namespaces) < 2 {", Wrong: "if true {"},
		{Name: "a fixed refusal does not match gRPC-Web", File: "translate/shape.go",
			Right: "r.restrictsAccess() || ", Wrong: ""},
		{Name: "invalid parameters become the defaults", File: "translate/infrastructure.go",
			Right: "range v.replaceInvalid(g, out) {",
			Wrong: "range func() []record.Problem { out.Invalid = true; return nil }() {"},
		{Name: "a route may use any hostname", File: "translate/assemble/allowed.go",
			Right: "if a.covers(p.host) || !l.http() && !l.tls() {", Wrong: "if true {"},
		{Name: "an east-west listener counts as protected", File: "translate/assemble/ineffective.go",
			Right: "l.Protocol == protocolEastWest && !isPublicPolicy(a):", Wrong: "false:"},
	}
	seeded.Overlay(t, faults...) // fails if the source has changed in these places
	if !full {
		t.Skip("make measure runs it: each fault needs a build of its own")
	}
	for _, f := range faults {
		t.Run(f.Name, func(t *testing.T) {
			out, _ := exec.CommandContext(t.Context(), "go", "test", "-overlay", seeded.Overlay(t, f), "-vet=off",
				"-count=1", "-timeout=1h", "-run=^TestMeasureMistakes$", ".").CombinedOutput() // it must fail
			harm := found.FindSubmatch(out)
			if harm == nil {
				t.Fatalf("the generator finds no harm:\n%s", out)
			}
			t.Logf("| %-34s | mistake %s: %s: %s |", f.Name, harm[1], harm[2], harm[3])
		})
	}
}
