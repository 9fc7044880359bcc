package replica

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/fleetgate/fleetgate/cluster/group"
)

// Serve runs a replica as the only task of this process. It shuts down gracefully on the first SIGTERM or SIGINT, and
// exits at once on the second. When a user recovers the group, the process restarts itself.
func Serve(ctx context.Context, cfg Config) error {
	adaptGC()
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	context.AfterFunc(ctx, stop) // the next signal has its default effect, which ends the process
	go returnMemory(ctx)
	err := Run(ctx, cfg)
	if errors.Is(err, group.ErrRecover) && ctx.Err() == nil {
		return startAgain()
	}
	return err
}

// startAgain replaces this process with a new one of the same program. In a pod this keeps the container running, and
// with it the `fleetgate recover` that a user has started there and that waits for a leader.
func startAgain() error {
	program, err := os.Executable()
	if err == nil {
		err = syscall.Exec(program, os.Args, os.Environ())
	}
	return fmt.Errorf("starting again: %w", err)
}
