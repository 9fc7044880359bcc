package main

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// buildArchives builds the archives of the CLI for all platforms, each with its SBOM.
func (r *release) buildArchives(ctx context.Context) error {
	for _, system := range []string{"linux", "darwin"} {
		for _, architecture := range architectures {
			if err := r.buildArchive(ctx, system, architecture); err != nil {
				return err
			}
			platform := system + "_" + architecture
			if err := r.writeSBOM(ctx, filepath.Join(r.workDir, platform), platform); err != nil {
				return err
			}
		}
	}
	return nil
}

// buildArchive builds the archive for one platform. The archive includes the symlink kubectl-fleetgate, because kubectl
// finds plugins by name.
func (r *release) buildArchive(ctx context.Context, system, architecture string) error {
	platform := system + "_" + architecture
	fmt.Fprintf(os.Stderr, "build: the archive for %s (the first time takes some minutes)\n", platform)
	dir := filepath.Join(r.workDir, platform)
	if err := runQuietly(r.Command(ctx, system, architecture, filepath.Join(dir, "fleetgate"))); err != nil {
		return err
	}
	if err := errors.Join(os.Symlink("fleetgate", filepath.Join(dir, "kubectl-fleetgate")),
		copyFile(filepath.Join("deploy", "LICENSE"), filepath.Join(dir, "LICENSE"))); err != nil {
		return err
	}
	return r.writeTar(dir, r.outputPath(platform+".tar.gz"))
}

// writeTar writes the content of a directory to a .tar or .tar.gz file. The same content always gives the same bytes.
func (r *release) writeTar(dir, file string) (err error) {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	var out io.Writer = f
	if strings.HasSuffix(file, ".gz") {
		compressed := gzip.NewWriter(f)
		defer func() { err = errors.Join(err, compressed.Close()) }()
		out = compressed
	}
	w := tar.NewWriter(out)
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		return r.writeTarEntry(w, filepath.Join(dir, name), name)
	})
	return errors.Join(err, w.Close())
}

func (r *release) writeTarEntry(w *tar.Writer, file, name string) error {
	header := &tar.Header{Name: name, Mode: 0o644, ModTime: r.Time}
	if target, err := os.Readlink(file); err == nil {
		header.Typeflag, header.Linkname, header.Mode = tar.TypeSymlink, target, 0o777
		return w.WriteHeader(header)
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	header.Size = int64(len(content))
	if name == "fleetgate" {
		header.Mode = 0o755
	}
	if err := w.WriteHeader(header); err != nil {
		return err
	}
	_, err = w.Write(content)
	return err
}

// writeChecksums writes checksums.txt for all other files, in the format of sha256sum.
func (r *release) writeChecksums(context.Context) error {
	files, err := os.ReadDir(r.outDir)
	if err != nil {
		return err
	}
	var sums []byte
	for _, f := range files {
		content, err := os.ReadFile(filepath.Join(r.outDir, f.Name()))
		if err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(content), f.Name())
	}
	return os.WriteFile(filepath.Join(r.outDir, "checksums.txt"), sums, 0o644)
}

func copyFile(from, to string) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, content, 0o644)
}
