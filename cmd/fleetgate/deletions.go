package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// newDeletionsCommand returns `fleetgate deletions`.
func newDeletionsCommand(a *replicaClient) *cobra.Command {
	cmd := &cobra.Command{Use: "deletions", Short: "Show deletions that wait for confirmation", Args: cobra.NoArgs,
		Long: "If most objects of a member cluster disappear while no replica is watching it, that is more likely a\n" +
			"failure than intended. Fleetgate then keeps serving them, and holds their deletion until they are\n" +
			"back, or until you confirm it with fleetgate cluster resume.",
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(heldDeletions().command(a))
	return cmd
}

func heldDeletions() listing[api.HeldDeletions] {
	return listing[api.HeldDeletions]{kind: "HeldDeletionsList", what: "held deletions", only: api.NoObjects,
		name:    func(h api.HeldDeletions) string { return h.Cluster + "/" + h.ID },
		example: "  fleetgate deletions list -o wide",
		of:      func(v api.View) []api.HeldDeletions { return v.Held },
		table:   func(items []api.HeldDeletions, now time.Time, _ scope) *table.Table { return heldTable(items, now) }}
}

func heldTable(items []api.HeldDeletions, now time.Time) *table.Table {
	t := &table.Table{Head: []string{"CLUSTER", "ID", "OBJECTS", "AGE", "FIRST"}, WideHead: []string{"REASON"}}
	for _, h := range items {
		t.Add([]string{h.Cluster, h.ID, fmt.Sprint(h.Count), table.Age(now, h.Since.Unix()), firstOf(h)}, h.Reason)
	}
	return t
}

// firstOf returns the names of the first objects.
func firstOf(h api.HeldDeletions) string {
	const shown = 3
	names := strings.Join(h.Objects[:min(shown, len(h.Objects))], ", ")
	if h.Count > shown {
		names += ", ..."
	}
	return names
}

// release releases held deletions through the first replica that accepts the request.
func (a *replicaClient) release(ctx context.Context, held []api.HeldDeletions) error {
	q := api.ReleaseRequest{Cluster: held[0].Cluster}
	for _, h := range held {
		q.IDs = append(q.IDs, h.ID)
	}
	body, err := a.change(ctx, "/v1/deletions/release", q)
	if err != nil {
		return err
	}
	var answer api.ReleaseAnswer
	if err := json.Unmarshal(body, &answer); err != nil {
		return fmt.Errorf("reading the answer: %w", err)
	}
	_, err = fmt.Fprintf(a.out, "confirmed the deletion of %d objects of %s\n", answer.Released, q.Cluster)
	return err
}
