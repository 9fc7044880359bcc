// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

func newDownCommand(at directory) *cobra.Command {
	return &cobra.Command{
		Use:   "down",
		Short: "Stop the clusters and delete their state, also that of killed clusters",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := at(cmd.Context())
			if err != nil {
				return err
			}
			if err := rig.Remove(dir); !errors.Is(err, rig.ErrNotRunning) {
				return err
			}
			_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "no cluster was up")
			return nil
		},
	}
}

func newStatusCommand(at directory) *cobra.Command {
	var format string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show which clusters are up, and their addresses",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := at.attach(cmd.Context())
			if err != nil {
				return err
			}
			switch format {
			case "":
				printRig(cmd.OutOrStdout(), r.State())
				return nil
			case "json":
				encoder := json.NewEncoder(cmd.OutOrStdout())
				encoder.SetIndent("", "  ")
				return encoder.Encode(r.State())
			default:
				return usageError{fmt.Errorf("-o %s: want json or nothing", format)}
			}
		},
	}
	cmd.Flags().StringVarP(&format, "output", "o", "", "json")
	return cmd
}

func newRunCommand(at directory) *cobra.Command {
	return &cobra.Command{
		Use:   "run [--] COMMAND [ARGUMENT...]",
		Short: "Run a command inside the clusters' network, with kubectl and KUBECONFIG set up",
		Long: "Run a command inside the clusters' network, where pods, Services and load balancers have their " +
			"addresses. KUBECONFIG has a context for each cluster, and kubectl has the\n" +
			"clusters' version. Exits with the code of the command, or 128 plus the signal if a signal ended it.",
		Example: "  " + self + " run -- kubectl --context c1 get pods -A\n  " + self + " run -- bash",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := at.attach(cmd.Context())
			if err != nil {
				return err
			}
			here, err := os.Getwd()
			if err != nil {
				return fmt.Errorf("find the working directory: %w", err)
			}
			signals := make(chan os.Signal, 8)
			signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
			defer signal.Stop(signals)
			// The command's context ends at the first signal, but the command that runs inside must decide itself how
			// to react to signals.
			code, err := r.Run(context.WithoutCancel(cmd.Context()), rig.Command{
				Args: args, Env: r.State().Environment(), Dir: here,
				Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Signals: signals,
			})
			if err == nil && code != 0 {
				return exitError(code)
			}
			return err
		},
	}
}

func newKubeconfigCommand(at directory) *cobra.Command {
	var cluster string
	var path bool
	cmd := &cobra.Command{
		Use:   "kubeconfig",
		Short: "Print the kubeconfig of all clusters, or of one",
		Example: "  export KUBECONFIG=$(" + self + " kubeconfig --path)\n  " + self +
			" kubeconfig --cluster c2",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := at.attach(cmd.Context())
			if err != nil {
				return err
			}
			file := r.State().Kubeconfig
			if cluster != "" {
				c, err := r.Find(cluster)
				if err != nil {
					return usageError{err}
				}
				file = c.Kubeconfig
			}
			if path {
				_, err = fmt.Fprintln(cmd.OutOrStdout(), file)
				return err
			}
			data, err := os.ReadFile(file)
			if err != nil {
				return fmt.Errorf("read the kubeconfig: %w", err)
			}
			_, err = cmd.OutOrStdout().Write(data)
			return err
		},
	}
	cmd.Flags().StringVar(&cluster, "cluster", "", "print only the kubeconfig of this cluster")
	cmd.Flags().BoolVar(&path, "path", false, "print the path of the file instead")
	return cmd
}

func newBuildCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "build",
		Short: "Build the Kubernetes programs if they are missing, and print their directory",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := build.Kubernetes(cmd.Context(), cmd.ErrOrStderr())
			if err == nil {
				_, _ = fmt.Fprintln(cmd.OutOrStdout(), dir)
			}
			return err
		},
	}
}

func newImagesCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "images",
		Short: "Build the programs that pods run in place of their images, and list them",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			images, err := build.Images(cmd.Context(), cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			for _, name := range slices.Sorted(maps.Keys(images)) {
				_, _ = fmt.Fprintf(cmd.OutOrStdout(), "%s\t%s%s\n", name, images[name].Root, images[name].Binary)
			}
			return nil
		},
	}
}

// newComponentCommand returns the command `stop`, `hang` or `start`.
func newComponentCommand(at directory, verb string) *cobra.Command {
	short := map[string]string{
		"stop":  "Kill a component of a control plane and keep it down",
		"hang":  "Make a component of a control plane accept connections but never respond",
		"start": "Start a component that was stopped, or hangs",
	}
	return &cobra.Command{
		Use:     verb + " CLUSTER COMPONENT",
		Short:   short[verb],
		Example: "  " + self + " " + verb + " c1 kube-apiserver",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := at.attach(cmd.Context())
			if err != nil {
				return err
			}
			do := map[string]func(context.Context, string, string) error{"stop": r.Stop, "hang": r.Hang, "start": r.Start}
			return do[verb](cmd.Context(), args[0], args[1])
		},
	}
}
