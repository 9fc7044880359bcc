package main

import (
	"errors"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"

	"github.com/fleetgate/fleetgate/deploy/internal/program"
)

func TestManifestsNameTheImage(t *testing.T) {
	t.Chdir("../../..")
	const reference = "registry.example:5000/fleetgate@sha256:0123"
	r := release{outDir: t.TempDir()}
	if err := r.writeManifests(reference); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(filepath.Join(r.outDir, "install.yaml"))
	for _, want := range []string{`image: "` + reference + "\"\n", `FLEET_IMAGE, value: "` + reference + "\"}\n"} {
		if !strings.Contains(string(got), want) {
			t.Errorf("install.yaml lacks %q (%v)", want, err)
		}
	}
	if err := copyWithImageReference("deploy/chart/values.yaml", filepath.Join(r.outDir, "values.yaml"), reference,
		1); err != nil {
		t.Error(err)
	}
}

func TestWrongImageNamesAreRefused(t *testing.T) {
	for _, r := range []release{{repository: "registry.example/fleetgate:v1"}, {repository: "two words"},
		{repository: ""}, {repository: "fleetgate", push: true},
		{repository: "registry.example/fleetgate", charts: "two words"},
		{repository: "registry.example/team/fleetgate", charts: "oci://registry.example/team"}} {
		if r.validate() == nil {
			t.Errorf("%q (push: %t) was accepted", r.repository, r.push)
		}
	}
}

func TestChartIsInstalledFromItsArchiveAndFromTheRegistry(t *testing.T) {
	if testing.Short() {
		t.Skip("needs helm, which make tools fetches")
	}
	t.Chdir("../../..")
	for _, variable := range []string{"HOME", "DOCKER_CONFIG", "HELM_CACHE_HOME", "HELM_CONFIG_HOME"} {
		t.Setenv(variable, t.TempDir())
	}
	helm, err := filepath.Glob(".cache/helm-*/helm")
	if err != nil || len(helm) == 0 {
		t.Fatalf("no helm (%v): run the tests by make", err)
	}
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	host := strings.TrimPrefix(server.URL, "http://")
	r := release{Stamp: program.Stamp{Release: "v1.2.3"}, repository: host + "/team/fleetgate", push: true,
		helmPath: helm[len(helm)-1], workDir: t.TempDir(), outDir: t.TempDir()}
	reference := r.repository + "@sha256:0123"
	if err := errors.Join(r.validate(), r.packageChart(t.Context(), reference),
		r.pushChartIfRequested(t.Context())); err != nil {
		t.Fatal(err)
	}
	for _, chart := range []string{filepath.Join(r.outDir, "fleetgate-1.2.3.tgz"),
		"oci://" + host + "/team/charts/fleetgate:1.2.3"} {
		out, err := exec.Command(r.helmPath, "template", "fleetgate", chart, "--plain-http",
			"--set=xdsService.enabled=true").CombinedOutput()
		if err != nil || strings.Count(string(out), reference) != 2 ||
			!strings.Contains(string(out), "name: fleetgate-elsewhere") {
			t.Errorf("%s lacks the image or the load balancer: %v\n%.1000s", chart, err, out)
		}
	}
}
