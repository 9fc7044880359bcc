package group

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// TestDryRunReachesOnlyHandlersThatObeyIt: a handler that is registered with Handle is like one of an earlier release.
func TestDryRunReachesOnlyHandlersThatObeyIt(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	answer := func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		return fmt.Append(nil, IsDryRun(ctx)), nil
	}
	for _, n := range ns {
		n.Handle("earlier", answer)
		n.HandleAction("obeys", answer)
	}
	dry := WithDryRun(t.Context(), true)
	for _, n := range ns {
		eventually(t, "the leader answers that it only tries", func() bool {
			got, _ := n.CallLeader(dry, "obeys", nil)
			return string(got) == "true"
		})
		if got, err := n.CallLeader(dry, "earlier", nil); err == nil {
			t.Errorf("a handler that knows no dry run answers %s", got)
		}
		if _, err := n.Propose(dry, store.Command{Fleet: &store.Fleet{Name: "f"}}); !errors.Is(err, errDryRun) {
			t.Errorf("a dry run proposes: %v", err)
		}
	}
}
