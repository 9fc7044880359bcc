package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/fleetgate/fleetgate/loadtest/internal/devtest"
	"github.com/fleetgate/fleetgate/loadtest/realenvoy"
)

const (
	root     = "../.."
	version  = "v1.2.3-test"
	platform = runtime.GOOS + "_" + runtime.GOARCH
)

// output runs a command in a directory, and returns all that it printed.
func output(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

func contains(t *testing.T, what, text string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Errorf("%s lacks %q:\n%.4000s", what, want, text)
		}
	}
}

// unpack unpacks an archive of a release into a new directory.
func unpack(t *testing.T, release, suffix string) string {
	dir := t.TempDir()
	output(t, dir, "tar", "-xf", filepath.Join(release, "fleetgate_"+version+"_"+suffix))
	return dir
}

func head(t *testing.T) string { return strings.TrimSpace(output(t, root, "git", "rev-parse", "HEAD")) }

// TestArchive builds the archive for this machine, and uses it as a new user would.
func TestArchive(t *testing.T) {
	if testing.Short() {
		t.Skip("builds fleetgate: make lab runs it")
	}
	t.Setenv("CGO_ENABLED", "0") // as in the other builds, whose packages are in the cache
	out := t.TempDir()
	output(t, root, "go", "run", "./deploy/internal/release", "-archive-only", "-version", version, "-out", out)
	release := filepath.Join(out, version)
	output(t, release, "sha256sum", "--check", "--strict", "checksums.txt")
	bin := unpack(t, release, platform+".tar.gz")
	contains(t, "the plugin's help", output(t, bin, "./kubectl-fleetgate", "route", "--help"),
		"kubectl fleetgate route")
	printed := output(t, bin, "./fleetgate", "version", "--client")
	contains(t, "the version", printed, "fleetgate "+version)
	if _, err := os.Stat(filepath.Join(root, ".git")); err == nil {
		contains(t, "the version", printed, "+"+head(t)[:12], "commit "+head(t))
	}
	firstRun(t, filepath.Join(bin, "fleetgate"))
}

const programVariable = "FLEETGATE_FIRST_RUN"

// firstRun runs `fleetgate dev` in an empty directory. It starts the test binary again in a network namespace of its
// own, where port 8080 is free.
func firstRun(t *testing.T, program string) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self, "-test.run=^TestInOwnNetwork$", "-test.v", "-test.timeout=8m")
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), programVariable+"="+program, "FLEETGATE_ENVOY="+realenvoy.Path(t), "no_proxy=*")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}}
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: TestInOwnNetwork") {
		t.Fatalf("fleetgate dev in an empty directory: %v\n%s", err, out)
	}
}

func TestMain(m *testing.M) {
	if program := os.Getenv(programVariable); program != "" {
		testing.Main(regexp.MatchString, []testing.InternalTest{{Name: "TestInOwnNetwork",
			F: func(t *testing.T) { useExample(t, program) }}}, nil, nil)
	}
	os.Exit(m.Run())
}

// useExample starts the example, sends a request, edits the route, and waits until Envoy serves the edit.
func useExample(t *testing.T, program string) {
	if err := netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "lo"}}); err != nil {
		t.Fatal(err)
	}
	startDev(t, program)
	output(t, ".", program, "wait", "httproute/nginx-route", "--timeout", "5m")
	curl := []string{"--silent", "--show-error", "--fail", "--retry", "60", "--retry-delay", "1", "--retry-all-errors"}
	contains(t, "the response", output(t, ".", "curl", append(curl, "localhost:8080")...), `"pod":"nginx-`,
		"X-Envoy-External-Address")
	contains(t, "the version", output(t, ".", program, "version", "--timeout", "5m"), "replica-1")

	route, err := os.OpenFile(filepath.Join("fleetgate-example", "route.yaml"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer route.Close()
	if _, err := route.WriteString("  - matches: [{path: {value: /edited}}]\n" +
		"    filters: [{type: RequestRedirect, requestRedirect: {hostname: edited.example}}]\n"); err != nil {
		t.Fatal(err)
	}
	curl = append(curl, "--head", "localhost:8080/edited")
	for !strings.Contains(output(t, ".", "curl", curl...), "edited.example") {
		output(t, ".", program, "wait", "-f", "fleetgate-example", "--timeout", "5m")
	}
}

// startDev starts `fleetgate dev`, and returns when it has said what to try next.
func startDev(t *testing.T, program string) {
	dev := devtest.Start(t, exec.Command(program, "dev"), filepath.Join(t.TempDir(), "output"))
	t.Cleanup(func() { dev.Stop(syscall.SIGINT) })
	dev.Await(`(?m)^  curl http://localhost:8080$`)
}
