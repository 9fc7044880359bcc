package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cmd/replica"
)

// newServeCommand returns `fleetgate serve`, which runs one replica.
func newServeCommand() *cobra.Command {
	var file string
	var check bool
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run one replica",
		Long: "Run one replica. Every flag can also be set by an environment variable (FLEETGATE_DATA_DIR for\n" +
			"--data-dir), or in the YAML file that --config names (data-dir: ...). Flags override variables, and\n" +
			"variables override the file.",
		Example: "  fleetgate serve --config serve.yaml\n" +
			"  fleetgate serve --config serve.yaml --check-config",
		Args: cobra.NoArgs,
	}
	cmd.Flags().StringVar(&file, "config", os.Getenv("FLEETGATE_CONFIG"), "YAML file with settings")
	cmd.Flags().BoolVar(&check, "check-config", false,
		"check the configuration, including every kubeconfig that it names, and exit")
	flags := replica.AddFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		cfg, err := replica.LoadConfig(flags, os.LookupEnv, file)
		if err != nil {
			return usageError{err}
		}
		if check {
			return checkClusters(cfg, cmd.OutOrStdout())
		}
		return replica.Serve(cmd.Context(), cfg)
	}
	return cmd
}

// checkClusters reads every kubeconfig that the configuration names. A replica starts even if some are invalid, and
// only reports that it cannot read those clusters.
func checkClusters(cfg replica.Config, out io.Writer) error {
	results := map[string]error{}
	for _, c := range cfg.Clusters {
		if results["cluster "+c.Name] = nil; c.Kubeconfig != "" {
			results["cluster "+c.Name] = kubeclient.Check(c.Kubeconfig, c.Context)
		}
	}
	if cfg.ClustersDir != "" {
		files, err := installation.DeclaredIn(cfg.ClustersDir)
		if err != nil {
			return fmt.Errorf("--clusters-dir: %w", err)
		}
		for _, d := range files {
			results[d.Origin] = d.Check()
		}
	}
	wrong := 0
	for _, of := range slices.Sorted(maps.Keys(results)) {
		if err := results[of]; err != nil {
			wrong++
			if _, err := fmt.Fprintf(out, "%s: %v\n", of, err); err != nil {
				return fmt.Errorf("printing the problems: %w", err)
			}
		}
	}
	if wrong > 0 {
		return fmt.Errorf("%w: %d of %d member clusters cannot be connected to; a replica would serve the others",
			errFindings, wrong, len(results))
	}
	_, err := fmt.Fprintln(out, "the configuration is valid")
	return err
}
