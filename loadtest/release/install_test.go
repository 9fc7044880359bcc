package release

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const module = "github.com/fleetgate/fleetgate"

func measuring(t *testing.T, why string) {
	if os.Getenv("FLEETGATE_MEASURE") != "1" {
		t.Skip(why + ": make measure does")
	}
}

// TestModuleCanBeInstalled checks for the directives with which go install refuses a module.
func TestModuleCanBeInstalled(t *testing.T) {
	var directives struct{ Replace, Exclude []any }
	if err := json.Unmarshal([]byte(output(t, root, "go", "mod", "edit", "-json")), &directives); err != nil {
		t.Fatal(err)
	}
	if len(directives.Replace)+len(directives.Exclude) > 0 {
		t.Errorf("go install MODULE@VERSION does not accept these directives of go.mod: %+v", directives)
	}
}

// TestMeasureGoInstall installs the last commit by its module path, for which git is pointed at this repository.
func TestMeasureGoInstall(t *testing.T) {
	measuring(t, "compiles fleetgate in a new module cache")
	commit, dir := head(t), t.TempDir()
	origin := filepath.Join(dir, "origin.git")
	output(t, root, "git", "clone", "--quiet", "--bare", "--single-branch", ".", origin)
	settings := strings.Fields(output(t, root, "go", "env", "GOMODCACHE", "GOPROXY"))
	for name, value := range map[string]string{
		"GOBIN": dir, "GOMODCACHE": filepath.Join(dir, "modules"), "CGO_ENABLED": "0",
		"GOPROXY": "file://" + settings[0] + "/cache/download," + settings[1], "GOPRIVATE": "github.com/fleetgate",
		"GOSUMDB": "off", "GIT_ALLOW_PROTOCOL": "file",
		"GIT_CONFIG_COUNT": "1", "GIT_CONFIG_KEY_0": "url.file://" + origin + ".insteadOf",
		"GIT_CONFIG_VALUE_0": "https://" + module,
	} {
		t.Setenv(name, value)
	}
	output(t, dir, "go", "install", "-modcacherw", module+"/cmd/fleetgate@"+commit)
	want := commit[:12]
	if tags := strings.Fields(output(t, root, "git", "tag", "--points-at", "HEAD", "v*")); len(tags) > 0 {
		want = "fleetgate v"
	}
	contains(t, "the version", output(t, dir, "./fleetgate", "version", "--client"), want)
	firstRun(t, filepath.Join(dir, "fleetgate"))
}
