// Package gitops reads the manifests that are named on a command line. A directory is often a GitOps repository, which
// mixes manifests with the files of kustomize, Helm, Flux and other tools. The package runs none of these tools. It
// works out which files are manifests, which namespaces their objects get, which objects the tools will create, and
// which files remain unchecked.
package gitops

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/member/directory"
	"github.com/fleetgate/fleetgate/cluster/member/manifest"
)

// File is the content of a file.
type File struct {
	Data     []byte
	Found    bool // the file was found in a directory, not named by the user, so it need not be a manifest
	TooLarge bool // the file exceeds manifest.MaxFile, and Data is empty
}

// Files maps names to files.
type Files map[string]File

// Read reads the named files and directories. The name "-" means stdin. Within a directory, it reads the files that
// package directory treats as manifests, and kustomization files.
func Read(names []string, stdin io.Reader) (Files, error) {
	r := &reader{files: Files{}, stdin: stdin, visited: map[string]bool{}}
	for _, name := range names {
		if err := r.readArgument(name); err != nil {
			return nil, fmt.Errorf("reading manifests: %w", err)
		}
	}
	return r.files, nil
}

type reader struct {
	files   Files
	stdin   io.Reader       // nil once it has been read
	visited map[string]bool // real paths of directories, because links may form a cycle
}

func (r *reader) readArgument(name string) (err error) {
	if name == "-" {
		if r.stdin != nil {
			r.files["stdin"], err = readLimited(r.stdin, 0)
		}
		r.stdin = nil
		return err
	}
	info, err := os.Stat(name)
	switch {
	case err != nil && strings.Contains(name, "://"):
		return errors.New(name + " is a URL: download it, and pass it on stdin with -f -")
	case err != nil:
		return err
	case info.IsDir():
		return r.walk(name)
	default:
		return r.readFile(filepath.Clean(name), info, false)
	}
}

func (r *reader) walk(dir string) error {
	target, err := filepath.EvalSymlinks(absPath(dir))
	if err != nil || r.visited[target] {
		return err
	}
	r.visited[target] = true
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := r.readEntry(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) readEntry(path string) error {
	_, known := r.files[path]
	info, err := os.Stat(path)
	switch {
	case known || strings.HasPrefix(filepath.Base(path), "."):
		return nil
	case err == nil && info.IsDir():
		return r.walk(path)
	case !directory.IsManifest(path) && !hasKustomizationName(path):
		return nil
	case err != nil:
		return err
	case !info.Mode().IsRegular(): // reading a named pipe could block forever
		return fmt.Errorf("%s is not a regular file", path)
	default:
		return r.readFile(path, info, true)
	}
}

func (r *reader) readFile(path string, info fs.FileInfo, foundInDirectory bool) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	file, err := readLimited(f, info.Size())
	file.Found = foundInDirectory
	r.files[path] = file
	return err
}

// readLimited reads a file, unless it is too large. size is 0 for a stream.
func readLimited(from io.Reader, size int64) (File, error) {
	if size > manifest.MaxFile {
		return File{TooLarge: true}, nil
	}
	// Read in chunks: a growing buffer would allocate four times the limit before an oversized stream is detected.
	var chunks [][]byte
	for total, room := int64(0), size+bytes.MinRead; total <= manifest.MaxFile; room = min(2*room, 8<<20) {
		chunk := make([]byte, room)
		n, err := io.ReadFull(from, chunk)
		chunks, total = append(chunks, chunk[:n]), total+int64(n)
		switch {
		case err == nil || total > manifest.MaxFile:
		case !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF):
			return File{}, err
		case len(chunks) == 1:
			return File{Data: chunks[0]}, nil
		default:
			return File{Data: bytes.Join(chunks, nil)}, nil
		}
	}
	return File{TooLarge: true}, nil
}

// absPath returns the absolute form of a path, so that paths can be compared. If filepath.Abs fails, it returns the
// path unchanged. That happens only without a working directory, when no relative path can be read anyway.
func absPath(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}
