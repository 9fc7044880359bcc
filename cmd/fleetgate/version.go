package main

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// envoyVersion is the version of Envoy that resources are generated for and tested with.
const envoyVersion = "1.40.2"

// versionPatience is how long `fleetgate version` waits for the replicas, unless --timeout is set.
const versionPatience = 2 * time.Second

// replicaVersion is the version that a replica runs.
type replicaVersion struct {
	ID      string `json:"id"`
	Version string `json:"version"`
}

// newVersionCommand returns `fleetgate version`.
func newVersionCommand(a *replicaClient) *cobra.Command {
	var format string
	var clientOnly bool
	cmd := &cobra.Command{Use: "version", Short: "Print the version of this program and of the replicas",
		Long: "Print the version and the commit of this program. Also print those of the replicas, if one answers\n" +
			"within two seconds, or within --timeout. The exit code is 0 even if none does.",
		Example: "  fleetgate version --client",
		Args:    cobra.NoArgs}
	addFormat(cmd, &format, "json, yaml")
	cmd.Flags().BoolVar(&clientOnly, "client", false, "do not ask the replicas")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		v := ownVersion()
		if !clientOnly {
			patience := versionPatience
			if cmd.Flags().Changed("timeout") {
				patience = a.group.Timeout
			}
			v.Replicas = a.replicaVersions(cmd.Context(), patience)
		}
		if format == "" {
			return printVersion(a, v)
		}
		return printList(a.out, format, v, &table.Table{}, "")
	}
	return cmd
}

func ownVersion() versionInfo {
	return versionInfo{APIVersion: api.Version, Kind: "Version", Version: api.BuildVersion(), Commit: api.BuildCommit(),
		Go: runtime.Version(), Envoy: envoyVersion}
}

// replicaVersions returns the versions of the replicas. If none answers, it says why on stderr, unless the user has
// named none.
func (a *replicaClient) replicaVersions(ctx context.Context, patience time.Duration) []replicaVersion {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	v, err := a.view(ctx, api.Query{Only: api.NoObjects, OmitLive: true})
	if err != nil && (a.server != "" || a.remote()) {
		_, _ = fmt.Fprintln(a.err, "notice: the versions of the replicas are unknown:", err)
	}
	var versions []replicaVersion
	for _, r := range v.Replicas {
		versions = append(versions, replicaVersion{ID: r.ID, Version: r.Version})
	}
	return versions
}

func printVersion(a *replicaClient, v versionInfo) error {
	_, err := fmt.Fprintf(a.out, "fleetgate %s (%s, for Envoy %s)\ncommit %s\n", v.Version, v.Go, v.Envoy,
		cmp.Or(v.Commit, "unknown"))
	if err != nil || len(v.Replicas) == 0 {
		return err
	}
	t := &table.Table{Head: []string{"REPLICA", "VERSION"}}
	for _, r := range v.Replicas {
		t.Add([]string{r.ID, orNone(r.Version)})
	}
	_, _ = fmt.Fprintln(a.out)
	return t.Write(a.out, false)
}
