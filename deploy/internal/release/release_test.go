package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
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
		{repository: ""}, {repository: "fleetgate", push: true}} {
		if r.validate() == nil {
			t.Errorf("%q (push: %t) was accepted", r.repository, r.push)
		}
	}
}
