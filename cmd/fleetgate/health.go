package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// healthList is the output of `fleetgate health -o json`.
type healthList struct {
	APIVersion string          `json:"apiVersion"`
	Kind       string          `json:"kind"` // HealthList
	Items      []replicaHealth `json:"items"`
}

type replicaHealth struct {
	Admin string `json:"admin"`
	Live  bool   `json:"live"`
	Ready bool   `json:"ready"`
	Why   string `json:"why,omitempty"`
}

// newHealthCommand returns `fleetgate health`, which requests the probe endpoints of every replica.
func newHealthCommand(a *replicaClient) *cobra.Command {
	var format string
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Show whether each replica is live and ready",
		Long: "Request /livez and /readyz of every replica. fleetgate status also names the replicas that are not live\n" +
			"or not ready, but only while there is a leader.\n\n" +
			"Exit codes: 0 all replicas are ready, 1 some are not, 3 none answers.",
		Example: "  fleetgate health\n  fleetgate health --server 127.0.0.1:9901 -o json",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.health(cmd.Context(), format) },
	}
	addFormat(cmd, &format, "json, yaml")
	return cmd
}

func (a *replicaClient) health(ctx context.Context, format string) error {
	found := healthList{APIVersion: api.Version, Kind: "HealthList"}
	t := &table.Table{Head: []string{"ADMIN", "LIVE", "READY", "WHY"}}
	reached, ready := 0, 0
	var errs []error
	group := a.client()
	for _, server := range group.Servers {
		_, liveErr := probe(ctx, group, server, "/livez")
		remark, readyErr := probe(ctx, group, server, "/readyz")
		if liveErr == nil {
			reached++
		}
		if readyErr == nil {
			ready++
		}
		errs = append(errs, liveErr)
		if why := errors.Join(liveErr, readyErr); why != nil {
			remark = why.Error()
		}
		found.Items = append(found.Items, replicaHealth{server, liveErr == nil, readyErr == nil, remark})
		t.Add([]string{server, fmt.Sprint(liveErr == nil), fmt.Sprint(readyErr == nil), orNone(remark)})
	}
	if err := printList(a.out, format, found, t, ""); err != nil {
		return err
	}
	switch {
	case reached == 0:
		return fmt.Errorf("%w: %w", client.ErrNotReached, errors.Join(errs...))
	case ready < t.Len():
		return fmt.Errorf("%d of %d replicas are ready", ready, t.Len())
	}
	return nil
}

// probe requests one page. A healthy replica answers "ok", and may add a remark. That first line is the released
// protocol of probes, and no message.
func probe(ctx context.Context, group *client.Client, server, page string) (remark string, err error) {
	body, err := group.Get(ctx, server, page)
	_, remark, _ = strings.Cut(string(body), "ok\n")
	return strings.TrimSpace(remark), err
}
