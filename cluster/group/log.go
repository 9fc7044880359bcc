package group

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"syscall"

	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/fleetgate/fleetgate/cluster/group/internal/logmeta"
)

// OpenLog opens the log in a directory, which it creates if necessary. The log consists of files of the given size in
// bytes. The errors say what to do; ErrDamaged means that the log must be replaced.
func OpenLog(path string, files types.VFS, segmentSize int, log *slog.Logger) (*wal.WAL, error) {
	return openLog(path, &logmeta.Store{}, files, segmentSize, log)
}

func openLog(path string, meta *logmeta.Store, files types.VFS, segmentSize int, log *slog.Logger) (*wal.WAL, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("creating the log's directory: %w", err)
	}
	out, err := wal.Open(path, wal.WithLogger(bridge(log)), wal.WithMetaStore(meta), wal.WithSegmentSize(segmentSize),
		wal.WithSegmentFiler(segments{segment.NewFiler(path, files), path, files}))
	if err == nil {
		return out, nil
	}
	_ = meta.Close() // wal.Open leaves it open and locked
	var system syscall.Errno
	if errors.As(err, &system) && system != syscall.ENOENT {
		// a full disk or a missing permission, for example: the existing log is intact
		return nil, fmt.Errorf("opening the log in %s: %w: correct that and restart; leave the data directory as it is",
			path, err)
	}
	return nil, fmt.Errorf("%w: the log in %s: %w: %s", ErrDamaged, path, err, rejoinAdvice)
}
