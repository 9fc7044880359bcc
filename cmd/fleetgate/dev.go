package main

import (
	"runtime"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/dev"
)

// newDevCommand returns `fleetgate dev`, which runs a whole installation on a laptop.
func newDevCommand(t terminal) *cobra.Command {
	var o dev.Options
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run replicas, Envoys and demo backends for a directory of manifests",
		Long: "Run a whole installation for a directory of manifests: a group of replicas, a fleet of Envoys for\n" +
			"every Gateway, and small backends that simulate the pods of Deployments. Edited manifests take\n" +
			"effect at once. Ctrl-C stops everything, and the next run continues from the saved state.",
		Example: "  fleetgate dev\n" +
			"  fleetgate dev --dir manifests --replicas 1",
		Args: cobra.NoArgs,
	}
	fs := cmd.Flags()
	fs.StringArrayVar(&o.Manifests, "dir", nil,
		"directory of manifests; if repeated, each directory is a member cluster with the directory's name "+
			"(default: deploy/examples/dev if it exists, else "+dev.ExampleDir+", which is written once)")
	fs.StringVar(&o.State, "state", dev.DefaultState, "directory for state and logs")
	fs.StringVar(&o.ListenAddress, "listen-address", "127.0.0.1",
		"address that Envoys listen on; 0.0.0.0 lets other machines connect")
	fs.IntVar(&o.Replicas, "replicas", 0, "number of replicas (default: as in the last run, or 3)")
	fs.IntVar(&o.Envoys, "envoys", defaultEnvoys(),
		"number of Envoys for each Gateway; off Linux, they cannot share a port, and the default is 1")
	fs.BoolVar(&o.Fresh, "fresh", false, "delete the state of earlier runs first")
	fs.StringVar(&o.Executable, "executable", "", "program to run replicas with")
	fs.StringArrayVar(&o.ServeSettings, "set", nil, "NAME=VALUE: a setting of fleetgate serve for every replica")
	fs.IntVar(&o.RE2Program, "test-re2-program", 0, "largest regular expression program that the Envoys accept")
	_ = fs.MarkHidden("executable")
	_ = fs.MarkHidden("test-re2-program")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if len(o.Manifests) == 0 {
			o.UseExample()
		}
		if err := o.Validate(); err != nil {
			return usageError{err}
		}
		return dev.Run(cmd.Context(), o, t.out)
	}
	return cmd
}

// defaultEnvoys returns how many Envoys a Gateway gets. They listen on the same ports, and Envoy turns SO_REUSEPORT off
// for TCP on every system but Linux.
func defaultEnvoys() int {
	if runtime.GOOS == "linux" {
		return 2
	}
	return 1
}
