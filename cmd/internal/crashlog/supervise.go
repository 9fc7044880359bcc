package crashlog

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cmd/supervisor"
	"github.com/fleetgate/fleetgate/xds"
)

// BootstrapFile is the name of Envoy's bootstrap file in the directory of its process.
const BootstrapFile = "bootstrap.json"

// Supervise writes an Envoy's bootstrap file, and arranges for the process to be stopped if it hangs. After each crash,
// it records the crash and rewrites the bootstrap file to include it. Errors from that recording or rewriting are
// passed to the callback.
func (l *Log) Supervise(p *supervisor.Process, c xds.BootstrapConfig, onError func(error)) error {
	write := func() error {
		c.Crashes = l.Crashes()
		b, err := xds.Bootstrap(c)
		if err != nil {
			return err
		}
		return atomicfile.WriteUnsynced(filepath.Join(p.Dir, BootstrapFile), b, 0o644)
	}
	socket := c.AdminPath
	if !filepath.IsAbs(socket) {
		socket = filepath.Join(p.Dir, socket)
	}
	p.Watch = func(ctx context.Context, pid int) error { return l.watchForHang(ctx, pid, socket) }
	p.Exited = func(reason error, lived time.Duration) {
		if err := errors.Join(l.recordExit(reason, lived), write()); err != nil {
			onError(err)
		}
	}
	return write()
}
