package atomicfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Stream is like Write, for content that does not fit in memory: the callback produces the content. If the callback
// returns an error, the file stays as it is.
func Stream(file string, mode fs.FileMode, write func(io.Writer) error) error {
	f, err := os.CreateTemp(filepath.Dir(file), ".new-*")
	if err != nil {
		return fmt.Errorf("writing %s: %w", file, err)
	}
	defer func() { _ = os.Remove(f.Name()) }() // After a successful rename, this fails harmlessly.
	if err := write(f); err != nil {
		_ = f.Close()
		return err
	}
	if err := errors.Join(f.Chmod(mode), fsync(f), f.Close()); err != nil {
		return fmt.Errorf("writing %s: %w", file, err)
	}
	return Rename(f.Name(), file)
}
