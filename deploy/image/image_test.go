// SPDX-License-Identifier: Apache-2.0

package image

import (
	"bytes"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/google/go-containerregistry/pkg/v1/validate"
)

// TestTheSameBytesTwice builds the image twice, with nothing left of the first time but downloads, and runs it.
func TestTheSameBytesTwice(t *testing.T) {
	if testing.Short() {
		t.Skip("downloads Envoy, and builds fleetgate")
	}
	source, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	o := Options{Source: source, Cache: filepath.Join(source, ".cache", "image"),
		Architectures: []string{runtime.GOARCH}, Progress: os.Stderr}
	var digests [2]v1.Hash
	for i := range digests {
		if err := os.RemoveAll(filepath.Join(o.Cache, "program", runtime.GOARCH)); err != nil {
			t.Fatal(err)
		}
		o.Layout = filepath.Join(t.TempDir(), "layout")
		if digests[i], err = Build(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	if digests[0] != digests[1] {
		t.Errorf("two builds of the same source: %s and %s", digests[0], digests[1])
	}
	root := filepath.Join(t.TempDir(), "root")
	config, err := Unpack(o.Layout, runtime.GOARCH, root)
	if err != nil {
		t.Fatal(err)
	}
	if config.User != "65532:65532" {
		t.Errorf("the image runs as %q", config.User)
	}
	program, err := os.ReadFile(filepath.Join(root, programPath))
	if err != nil || bytes.Contains(program, []byte(source)) {
		t.Errorf("the program contains the path of this machine's repository (%v)", err)
	}
	version := "fleetgate devel"
	if _, err := os.Stat(filepath.Join(source, ".git")); err == nil {
		commit, err := exec.Command("git", "rev-parse", "HEAD").Output()
		if err != nil {
			t.Fatal(err)
		}
		version = string(commit[:12])
	}
	for want, args := range map[string][]string{version: {config.Entrypoint[0], "version", "--client"},
		"1.40.2": {"/usr/local/bin/envoy", "--version"}} {
		// A user namespace, so that an ordinary user can change the root.
		args = append([]string{"--map-root-user", "chroot", root}, args...)
		out, err := exec.Command("unshare", args...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Errorf("%q in the image: %v\n%s", args, err, out)
		}
	}
}

// write creates files below a directory.
func write(t *testing.T, dir string, files map[string]string) string {
	t.Helper()
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// build writes an image with two layers to a layout.
func build(t *testing.T, layout string, lower, upper map[string]string) v1.Hash {
	t.Helper()
	s, err := openStore(layout)
	if err != nil {
		t.Fatal(err)
	}
	image, err := s.image("amd64", time.Unix(0, 0), nil, write(t, t.TempDir(), lower), write(t, t.TempDir(), upper))
	if err != nil {
		t.Fatal(err)
	}
	index := mutate.AppendManifests(mutate.IndexMediaType(empty.Index, types.OCIImageIndex),
		mutate.IndexAddendum{Add: image})
	if err := s.replace(index); err != nil {
		t.Fatal(err)
	}
	digest, err := index.Digest()
	if err != nil {
		t.Fatal(err)
	}
	return digest
}

// TestPushedImageHasTheDigestOfTheLayout pushes to a registry, and pulls what has been pushed.
func TestPushedImageHasTheDigestOfTheLayout(t *testing.T) {
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	layout := filepath.Join(t.TempDir(), "layout")
	want := build(t, layout, map[string]string{"a": "1"}, map[string]string{"b/c": "2"})
	to := strings.TrimPrefix(server.URL, "http://") + "/team/fleetgate"
	pushed, err := Push(t.Context(), layout, to+":v1")
	if err != nil || pushed != to+"@"+want.String() {
		t.Fatalf("pushed %s (%v), want %s@%s", pushed, err, to, want)
	}
	for _, reference := range []string{pushed, to + ":v1"} {
		r, err := name.ParseReference(reference)
		if err != nil {
			t.Fatal(err)
		}
		index, err := remote.Index(r)
		if err != nil {
			t.Fatal(err)
		}
		if err := validate.Index(index); err != nil {
			t.Errorf("%s: %v", reference, err)
		}
	}
}

// TestUnpackedFilesAreThoseOfTheImage changes the image, and unpacks it where the previous one was.
func TestUnpackedFilesAreThoseOfTheImage(t *testing.T) {
	layout, root := filepath.Join(t.TempDir(), "layout"), filepath.Join(t.TempDir(), "root")
	for _, files := range []struct{ lower, upper map[string]string }{
		{map[string]string{"a": "1", "b": "1"}, map[string]string{"b": "2", "c/d": "2"}},
		{map[string]string{"a": "1", "b": "1"}, map[string]string{"b": "3", "c/d": "2"}},
		{map[string]string{"e": "1"}, map[string]string{"b": "3", "c/d": "2"}},
	} {
		build(t, layout, files.lower, files.upper)
		if _, err := Unpack(layout, "amd64", root); err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]string{"a": files.lower["a"], "b": files.upper["b"], "e": files.lower["e"]} {
			if got, _ := os.ReadFile(filepath.Join(root, name)); string(got) != want { // no file: ""
				t.Errorf("%v: %s is %q, want %q", files, name, got, want)
			}
		}
	}
	blobs, err := filepath.Glob(filepath.Join(layout, "blobs", "sha256", "*"))
	if err != nil || len(blobs) != 5 { // index, manifest, configuration, two layers
		t.Errorf("the layout has %d blobs, want 5: %v", len(blobs), err)
	}
	if _, err := Unpack(layout, "arm64", root); err == nil {
		t.Error("an image for another architecture was unpacked")
	}
}
