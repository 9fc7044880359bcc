package release

import (
	"debug/buildinfo"
	"encoding/json"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/fleetgate/fleetgate/deploy/image"
)

// TestMeasureRelease runs `make release`, with a registry of its own, and checks every file.
func TestMeasureRelease(t *testing.T) {
	measuring(t, "compiles fleetgate for four platforms")
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	repository, out := strings.TrimPrefix(server.URL, "http://")+"/team/fleetgate", t.TempDir()
	output(t, root, "make", "release", "VERSION="+version, "IMAGE="+repository, "ARGS=-push -out "+out)
	release := filepath.Join(out, version)
	t.Log(output(t, release, "ls", "-l"))
	// Four archives, the image, six SBOMs, three manifests and the chart.
	sums := output(t, release, "sha256sum", "--check", "--strict", "checksums.txt")
	if strings.Count(sums, "OK") != 15 {
		t.Errorf("want 15 files with checksums:\n%s", sums)
	}
	for _, platform := range []string{"linux_amd64", "linux_arm64", "darwin_amd64", "darwin_arm64"} {
		info, err := buildinfo.ReadFile(filepath.Join(unpack(t, release, platform+".tar.gz"), "kubectl-fleetgate"))
		if err != nil {
			t.Fatal(err)
		}
		system, architecture, _ := strings.Cut(platform, "_")
		contains(t, "the build of "+platform, info.String(), "GOOS="+system, "GOARCH="+architecture)
		contains(t, "the SBOM of "+platform, packages(t, release, platform), " github.com/hashicorp/raft@v", " stdlib@")
	}
	checkImage(t, release)
	checkManifests(t, release, repository)

	kubectl, err := filepath.Glob(filepath.Join(root, ".cache", "kube", "*", "kubectl"))
	if err != nil || len(kubectl) == 0 {
		t.Fatalf("no kubectl: run the tests with make (%v)", err)
	}
	t.Setenv("PATH", unpack(t, release, platform+".tar.gz")+":"+os.Getenv("PATH"))
	contains(t, "kubectl's answer", output(t, ".", kubectl[0], "fleetgate", "version", "--client"), version)
}

func checkImage(t *testing.T, release string) {
	files := filepath.Join(t.TempDir(), "root")
	config, err := image.Unpack(unpack(t, release, "image.tar"), runtime.GOARCH, files)
	if err != nil {
		t.Fatal(err)
	}
	contains(t, "the image's version", output(t, files, "."+config.Entrypoint[0], "version", "--client"),
		version+"+"+head(t)[:12])
	contains(t, "the image's label", config.Labels["org.opencontainers.image.revision"], head(t))
	for _, image := range []string{"image_amd64", "image_arm64"} {
		contains(t, "the SBOM of "+image, packages(t, release, image), " envoy@1.", " glibc@2.", " certifi@2",
			" github.com/hashicorp/raft@v")
	}
}

// checkManifests checks that the manifests and the chart name the pushed image, for replicas and for Envoys.
func checkManifests(t *testing.T, release, repository string) {
	tag, err := name.NewTag(repository + ":" + version)
	if err != nil {
		t.Fatal(err)
	}
	pushed, err := remote.Head(tag)
	if err != nil {
		t.Fatal(err)
	}
	helm, err := filepath.Glob(filepath.Join(root, ".cache", "helm-*", "helm"))
	if err != nil || len(helm) == 0 {
		t.Fatalf("no helm (%v)", err)
	}
	manifests := map[string]string{"the chart": output(t, ".", helm[0], "template",
		filepath.Join(release, "fleetgate-"+version[1:]+".tgz"))}
	manifests["the pushed chart"] = output(t, ".", helm[0], "template", "--plain-http", "--version", version[1:],
		"oci://"+strings.TrimSuffix(repository, "fleetgate")+"charts/fleetgate")
	for _, file := range []string{"install.yaml", "install-with-gateway-api.yaml", "install-without-gateway-api.yaml"} {
		manifests[file] = output(t, release, "cat", file)
	}
	for what, text := range manifests {
		if n := strings.Count(text, repository+"@"+pushed.Digest.String()); n != 2 {
			t.Errorf("%s names the image %d times, want 2", what, n)
		}
	}
}

// packages returns the packages of an SBOM as " name@version".
func packages(t *testing.T, release, of string) string {
	var sbom struct {
		Packages []struct{ Name, VersionInfo string }
	}
	text := output(t, release, "cat", "fleetgate_"+version+"_"+of+".spdx.json")
	if err := json.Unmarshal([]byte(text), &sbom); err != nil {
		t.Fatal(err)
	}
	var list strings.Builder
	for _, p := range sbom.Packages {
		list.WriteString(" " + p.Name + "@" + p.VersionInfo)
	}
	return list.String()
}
