package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"runtime"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/console"
)

// newConsoleCommand returns `fleetgate console`.
func newConsoleCommand(a *replicaClient) *cobra.Command {
	var port uint16
	var noBrowser bool
	cmd := &cobra.Command{
		Use:   "console",
		Short: "Open the web console, with your Kubernetes permissions",
		Long: "Serve the web console on this machine until Ctrl-C, and open it in a browser. It only reads,\n" +
			"and sees what your user may see. The address contains a secret: whoever has it on this machine\n" +
			"reads as you.",
		Example: "  fleetgate console --context prod\n  fleetgate console --context prod --port 9900 --no-browser",
		Args:    cobra.NoArgs,
	}
	cmd.Flags().Uint16Var(&port, "port", 0, "port on 127.0.0.1 (default: any that is free)")
	cmd.Flags().BoolVar(&noBrowser, "no-browser", false, "only print the address")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		// Check that a replica answers. This also opens the connection that the console's requests then share.
		if _, err := a.ask(cmd.Context(), api.Query{Only: api.NoObjects, OmitLive: true}); err != nil {
			return err
		}
		at, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(int(port))))
		if err != nil {
			return withHint(err, "choose another --port")
		}
		proxy := console.Proxy{Secret: rand.Text(), Read: a.client().Read, Flags: connectionFlags(cmd)}
		address := proxy.URL(at.Addr().String())
		_, _ = fmt.Fprintf(a.out, "Console: %s\nIt runs until Ctrl-C.\n", address)
		if !noBrowser {
			go func() {
				if err := browserCommand(runtime.GOOS, address).Run(); err != nil {
					_, _ = fmt.Fprintf(a.err, "notice: no browser was started (%v): open the address yourself\n", err)
				}
			}()
		}
		return serveUntilDone(cmd.Context(), at, proxy.Handler())
	}
	return cmd
}

// connectionFlags returns the command-line arguments with which the user has chosen the installation to connect to,
// such as --context.
func connectionFlags(cmd *cobra.Command) (out []string) {
	cmd.InheritedFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && f.Name != "timeout" {
			out = append(out, "--"+f.Name, f.Value.String())
		}
	})
	return out
}

func browserCommand(system, address string) *exec.Cmd {
	switch system {
	case "darwin":
		return exec.Command("open", address)
	case "windows":
		return exec.Command("rundll32", "url.dll,FileProtocolHandler", address)
	}
	return exec.Command("xdg-open", address)
}

func serveUntilDone(ctx context.Context, at net.Listener, h http.Handler) error {
	server := &http.Server{Handler: h, ReadHeaderTimeout: 10 * time.Second}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(at); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serving the console: %w", err)
	}
	return nil
}
