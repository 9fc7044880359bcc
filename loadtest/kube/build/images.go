// SPDX-License-Identifier: Apache-2.0

package build

import (
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/fleetgate/fleetgate/deploy/image"
	"github.com/fleetgate/fleetgate/loadtest/kube/kubelet"
)

// Images builds Fleetgate's image, and what stands for nginx, a gRPC server and the conformance suite's echo server. It
// does not rebuild what is up to date.
//
// `gateway` is Envoy Gateway's image, and `contour` is Contour's. Their programs take long to build, so loadtest/peers
// builds each when it installs it. Likewise, SuitePicker and ModelsAndPicker build the programs for inference.
// Callers that use the image `processor` must build deploy/examples/processor with Own.
func Images(ctx context.Context, progress io.Writer) (kubelet.Images, error) {
	fleetgate, err := fleetgateImage(ctx, progress)
	if err != nil {
		return nil, err
	}
	envoy := fleetgate
	envoy.Entrypoint = []string{"/usr/local/bin/envoy"}
	echo, err := Tool(ctx, conformanceModule, "echo-basic", "sigs.k8s.io/gateway-api-conformance-images/echo-basic")
	if err != nil {
		return nil, err
	}
	nginx, err := nginxImage(ctx, progress)
	if err != nil {
		return nil, err
	}
	calls, err := Own(ctx, "loadtest/kube/calls", "calls")
	if err != nil {
		return nil, err
	}
	bin, err := cache(ctx, "bin")
	if err != nil {
		return nil, err
	}
	return kubelet.Images{
		"nginx":     nginx,
		"fleetgate": fleetgate,
		"envoy":     envoy,
		"gateway": {
			Binary:     filepath.Join(bin, "envoy-gateway"),
			Entrypoint: []string{programs + "envoy-gateway"}, Env: []string{programsPath}, User: image.Nonroot,
			Group: image.Nonroot,
		},
		"contour": {
			Binary:     filepath.Join(bin, "contour"),
			Entrypoint: []string{programs + "contour"}, Env: []string{programsPath},
		},
		"grpc-app":   {Binary: calls, Entrypoint: []string{"/grpc-app"}},
		"echo-basic": {Binary: echo, Entrypoint: []string{"/echo-basic"}},
		suitePicker:  {Binary: filepath.Join(bin, suitePicker), Entrypoint: []string{"/lwepp"}},
		llmdPicker:   {Binary: filepath.Join(bin, llmdPicker), Entrypoint: []string{"/epp"}},
		"processor":  {Binary: filepath.Join(bin, "processor"), Entrypoint: []string{"/processor"}},
		modelServer:  {Binary: filepath.Join(bin, modelServer), Entrypoint: []string{"/model"}},
	}, nil
}

// programs is the directory of a container's own programs, because /usr contains those of the machine.
const (
	programs     = "/programs/"
	programsPath = "PATH=/usr/sbin:/usr/bin:/sbin:/bin:" + programs
)

// ConformanceTest builds the program that runs the Gateway API's conformance suite.
func ConformanceTest(ctx context.Context, progress io.Writer) (string, error) {
	return inBin(ctx, "conformance.test", func(root, path string) error {
		_, _ = fmt.Fprintln(progress, "build: the conformance suite (the first time takes some minutes)")
		_, err := output(ctx, filepath.Join(root, conformanceModule), "go", "test", "-c", "-o", path, ".")
		return err
	})
}

// fleetgateImage builds the image that `make image` builds, for this machine only, and unpacks it once for all
// containers.
func fleetgateImage(ctx context.Context, progress io.Writer) (kubelet.Image, error) {
	source, err := Root(ctx)
	if err != nil {
		return kubelet.Image{}, err
	}
	images, err := cache(ctx, "images")
	if err != nil {
		return kubelet.Image{}, err
	}
	unlock, err := lock(images)
	if err != nil {
		return kubelet.Image{}, err
	}
	defer unlock()
	layout, root := filepath.Join(images, "fleetgate.oci"), filepath.Join(images, "fleetgate")
	if _, err := image.Build(ctx, image.Options{Source: source, Cache: filepath.Join(source, ".cache", "image"),
		Layout: layout, Architectures: []string{runtime.GOARCH}, Progress: progress}); err != nil {
		return kubelet.Image{}, err
	}
	config, err := image.Unpack(layout, runtime.GOARCH, root)
	return kubelet.Image{Root: root, Entrypoint: config.Entrypoint, Env: config.Env, User: image.Nonroot,
		Group: image.Nonroot}, err
}

// libraryDirs are the directories that the loader searches.
var libraryDirs = []string{
	"/lib/x86_64-linux-gnu", "/usr/lib/x86_64-linux-gnu", "/lib/aarch64-linux-gnu", "/usr/lib/aarch64-linux-gnu",
	"/lib64", "/usr/lib64", "/lib", "/usr/lib",
}

// needs lists the loader and the shared libraries that a program and its libraries are linked to.
func needs(program string) ([]string, error) {
	seen := map[string]bool{}
	var all []string
	queue := []string{program}
	for len(queue) > 0 {
		next := queue[0]
		queue = queue[1:]
		paths, err := linked(next)
		if err != nil {
			return nil, err
		}
		for _, p := range paths {
			if !seen[p] {
				seen[p] = true
				all, queue = append(all, p), append(queue, p)
			}
		}
	}
	return all, nil
}

// linked lists the loader and libraries that one file itself names.
func linked(path string) ([]string, error) {
	f, err := elf.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read which libraries %s needs: %w", path, err)
	}
	defer func() { _ = f.Close() }()
	names, err := f.ImportedLibraries()
	if err != nil {
		return nil, fmt.Errorf("read which libraries %s needs: %w", path, err)
	}
	var paths []string
	for _, name := range names {
		found, err := library(name)
		if err != nil {
			return nil, fmt.Errorf("assemble the image: %s: %w", path, err)
		}
		paths = append(paths, found)
	}
	for _, p := range f.Progs {
		if p.Type != elf.PT_INTERP {
			continue
		}
		loader, err := io.ReadAll(p.Open())
		if err != nil {
			return nil, fmt.Errorf("read which loader %s needs: %w", path, err)
		}
		paths = append(paths, string(loader[:len(loader)-1])) // the path ends with a zero byte
	}
	return paths, nil
}

func library(name string) (string, error) {
	for _, dir := range libraryDirs {
		if present(dir, name) {
			return filepath.Join(dir, name), nil
		}
	}
	return "", fmt.Errorf("there is no library %s in %v", name, libraryDirs)
}

// place puts a file into an image atomically, as a hard link if possible, else as a copy.
func place(from, to string) error {
	from, err := filepath.EvalSymlinks(from)
	if err != nil {
		return fmt.Errorf("assemble the image: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return fmt.Errorf("assemble the image: %w", err)
	}
	fresh := to + ".new"
	if err := os.Remove(fresh); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("assemble the image: %w", err)
	}
	if os.Link(from, fresh) != nil {
		if err := copyFile(from, fresh); err != nil {
			return fmt.Errorf("assemble the image: %w", err)
		}
	}
	return os.Rename(fresh, to)
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	info, err := in.Stat()
	if err != nil {
		return err
	}
	out, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
