package sim

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/seeded"
)

// groupFaults are defects that Fleetgate had or might get.
var groupFaults = []seeded.Fault{
	{Name: "no epoch check", File: "cluster/store/apply.go",
		Right: "shard.Epoch != p.Epoch || shard.Owner != p.Proposer",
		Wrong: "false"},
	{Name: "acknowledged before it is committed", File: "cluster/group/propose.go",
		Right: "f := g.raft.Apply(raw, enqueueTimeout)\n",
		Wrong: "f := g.raft.Apply(raw, enqueueTimeout)\nif f != nil { return store.Result{}, nil }\n"},
	{Name: "damaged replica votes", File: "cluster/group/guard.go",
		Right: "if g.member.Load() {\n\t\terr = g.introduce(",
		Wrong: "if true {\n\t\terr = g.introduce("},
	{Name: "older volume votes", File: "cluster/group/boots.go",
		Right: "!slices.Contains(starts, seen)",
		Wrong: "seen == newest"},
	{Name: "no barrier before leading", File: "cluster/group/lead.go",
		Right: "err := g.awaitFuture(ctx, func() raft.Future { return g.raft.Barrier(barrierTimeout) })",
		Wrong: "err := ctx.Err()"},
	{Name: "no vote for voters that joined unseen", File: "cluster/group/guard.go",
		Right: "r != nil && lastOf(r).olderThan(candidatePosition(rpc.Command))",
		Wrong: "false && r != nil"},
	{Name: "ready before it counts", File: "cluster/group/ready.go",
		Right: "if g.ready.Load() {",
		Wrong: "if id, _ := g.Leader(); id != \"\" {"},
	{Name: "ready with a vote that was taken away", File: "cluster/group/ready.go",
		Right: "g.caughtUp(ctx) && g.isVoter()",
		Wrong: "g.caughtUp(ctx)"},
	{Name: "a silent connection is kept", File: "cluster/group/internal/peer/link.go",
		Right: "			l.timedOut.Store(true)\n			_ = l.conn.Close()\n",
		Wrong: ""},
}

// TestMeasureSeededFaults checks the checker: each seeded fault must be found within 500 histories.
func TestMeasureSeededFaults(t *testing.T) { findSeeded(t, groupFaults, "TestHistories", 500) }

// findSeeded runs a test with each fault, for up to the given number of seeds.
func findSeeded(t *testing.T, faults []seeded.Fault, test string, seeds int) {
	for _, f := range faults {
		seeded.Overlay(t, f) // fails if the source no longer contains the text to replace
	}
	if os.Getenv("FLEETGATE_MEASURE") == "" {
		t.Skip("builds and runs everything once for each fault: make measure does")
	}
	for _, f := range faults {
		t.Run(f.Name, func(t *testing.T) {
			cmd := exec.Command("go", "test", "-vet=off", "-overlay", seeded.Overlay(t, f), "-run", "^"+test+"$", ".",
				"-sim.owners", "-sim.seeds", strconv.Itoa(seeds), "-sim.first")
			out, err := cmd.CombinedOutput()
			if err == nil || !strings.Contains(string(out), "-sim.seed ") {
				t.Fatalf("not found: %v\n%.2000s", err, out)
			}
			_, found, _ := strings.Cut(string(out), "-sim.seed ")
			t.Logf("found by seed %.200s", found)
		})
	}
}
