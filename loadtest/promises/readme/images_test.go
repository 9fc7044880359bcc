// SPDX-License-Identifier: Apache-2.0

package readme

import (
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

var (
	commentLine = regexp.MustCompile(`(?m)^ *#.*`)
	// imageField matches an image in YAML, in JSON, or in a flag of Helm or kubectl.
	imageField = regexp.MustCompile(`\b\w*[iI]mage"?(?:: +|=)["']?(\w[^\s"',}]*)`)
	// unpublishedImage matches Fleetgate's own image, and the one that stands for the reader's gRPC server.
	unpublishedImage = regexp.MustCompile(`^(((registry\.example|localhost)/)?fleetgate([:@].+)?|grpc-app)$`)
	publicImage      = regexp.MustCompile(
		`^(docker\.io/[^/]+|ghcr\.io|quay\.io|registry\.k8s\.io)/[^:@]+(:v?[0-9]|@sha256:)`)
)

// incompleteImages returns the images in a text that a cluster cannot pull as written, or only by guessing the
// registry.
func incompleteImages(text string) (names []string) {
	for _, m := range imageField.FindAllStringSubmatch(commentLine.ReplaceAllString(text, ""), -1) {
		if !unpublishedImage.MatchString(m[1]) && !publicImage.MatchString(m[1]) {
			names = append(names, m[1])
		}
	}
	return names
}

// TestPublicImagesAreNamedInFull: readers apply examples as they stand, and CRI-O may refuse a name without a registry.
func TestPublicImagesAreNamedInFull(t *testing.T) {
	texts := examples(t)
	for _, file := range []string{"values.yaml", "rate-limits.yaml"} {
		texts[file] = []string{read(t, filepath.Join(root, "deploy/chart", file))}
	}
	found := 0
	for file, all := range texts {
		for _, text := range all {
			found += len(imageField.FindAllString(text, -1))
			for _, name := range incompleteImages(text) {
				t.Errorf("%s: give the image %s its public registry and a version", file, name)
			}
		}
	}
	if found < 25 {
		t.Errorf("only %d images were found", found)
	}
}

func TestIncompleteImagesAreNoticed(t *testing.T) {
	for text, want := range map[string][]string{
		"image: nginx":                            {"nginx"},
		"image: docker.io/nginx:1.30":             {"docker.io/nginx:1.30"},
		"image: docker.io/library/nginx":          {"docker.io/library/nginx"},
		"image: docker.io/library/nginx:latest":   {"docker.io/library/nginx:latest"},
		"valkeyImage: valkey/valkey:9":            {"valkey/valkey:9"},
		`[{image: "registry.example/echo:v1"}]`:   {"registry.example/echo:v1"},
		"kubectl run a --image=busybox":           {"busybox"},
		"image: docker.io/library/nginx:1.30":     nil,
		"--set image=registry.example/fleetgate":  nil,
		"--set image=localhost/fleetgate:0123abc": nil,
	} {
		if got := incompleteImages(text); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
