// SPDX-License-Identifier: Apache-2.0

// Package realenvoy runs the real Envoy in tests. Only Envoy knows what it accepts, so without one these tests fail
// rather than being skipped: a skipped test would go unnoticed.
package realenvoy

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"
)

// Path returns the path of Envoy: $FLEETGATE_ENVOY, which the Makefile sets, or the one on PATH. It skips the test
// with -short, which is for tests that start no server.
func Path(t testing.TB) string {
	t.Helper()
	if testing.Short() {
		t.Skip("needs Envoy: run without -short")
	}
	if path := os.Getenv("FLEETGATE_ENVOY"); path != "" {
		if _, err := os.Stat(path); err != nil { // This also tells go test that its cached results depend on the file.
			t.Fatalf("FLEETGATE_ENVOY: %v", err)
		}
		return path
	}
	path, err := exec.LookPath("envoy")
	if err != nil {
		t.Fatal("no Envoy: run the tests with make, put envoy on PATH, or set FLEETGATE_ENVOY to its path")
	}
	return path
}

// Validate returns an error with Envoy's messages if Envoy does not accept a bootstrap. The extension of name
// determines the format of the bootstrap: .json, or .pb for a binary one.
func Validate(t testing.TB, name string, bootstrap []byte) error {
	t.Helper()
	out, err := exec.Command(Path(t), "--mode", "validate", "--disable-hot-restart", "-l", "warn", "-c",
		write(t, name, bootstrap)).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}

// Start runs Envoy with a bootstrap in JSON until the test ends. It returns once Envoy has logged text, or anything if
// text is empty.
func Start(t testing.TB, bootstrap, text string, args ...string) {
	t.Helper()
	StartWith(t, nil, bootstrap, text, args...)
}

// StartWith is like Start, and adds variables to Envoy's environment.
func StartWith(t testing.TB, env []string, bootstrap, text string, args ...string) {
	t.Helper()
	StartLogged(t, env, bootstrap, text, args...)
}

// StartLogged is like StartWith, and returns a function that reads what Envoy has logged so far.
func StartLogged(t testing.TB, env []string, bootstrap, text string, args ...string) func() string {
	t.Helper()
	if !slices.Contains(args, "--concurrency") {
		args = append(slices.Clip(args), "--concurrency", "1")
	}
	cmd := exec.Command(Path(t), append([]string{"--disable-hot-restart", "-l", "info", "-c",
		write(t, "bootstrap.json", []byte(bootstrap))}, args...)...)
	out := &output{text: []byte(text), found: make(chan struct{})}
	cmd.Stdout, cmd.Stderr, cmd.Env = out, out, append(os.Environ(), env...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	var reason error // set when ended is closed
	go func() { reason = cmd.Wait(); close(ended) }()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-ended
		if log := out.log.Bytes(); t.Failed() {
			t.Logf("the log of Envoy ends with:\n%s", log[max(0, len(log)-8000):])
		}
	})
	select {
	case <-out.found:
	case <-ended:
		t.Fatalf("Envoy ended: %v", reason)
	case <-time.After(2 * time.Minute):
		t.Fatal("Envoy did not start within 2 minutes")
	}
	return out.String
}

func write(t testing.TB, name string, bootstrap []byte) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, bootstrap, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// output is Envoy's output. It closes found when it contains the text.
type output struct {
	text  []byte
	mu    sync.Mutex
	log   bytes.Buffer
	found chan struct{}
	once  bool
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.log.String()
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.log.Write(p)
	if !o.once && bytes.Contains(o.log.Bytes(), o.text) {
		o.once = true
		close(o.found)
	}
	return len(p), nil
}
