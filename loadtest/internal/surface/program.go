package surface

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

//go:embed probe.go.txt
var probeSource []byte

// addProgram builds fleetgate, and adds the items that can be found only by running it, such as commands and metrics.
func (t *Tree) addProgram(ctx context.Context, dir string, routes []string) (err error) {
	work, err := os.MkdirTemp("", "surface")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	program, err := buildWithProbe(ctx, dir, work)
	if err != nil {
		return err
	}
	out, err := exec.CommandContext(ctx, program, "print-surface").CombinedOutput()
	if err != nil {
		return fmt.Errorf("listing the commands: %w\n%s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		item, implied := strings.CutPrefix(strings.TrimSpace(line), "~")
		t.items[item] = !implied
	}
	return t.addReplica(ctx, program, work, routes)
}

// buildWithProbe builds fleetgate from the source tree in dir, with probe.go.txt added to its main package. It returns
// the path of the binary, which is in the directory work.
func buildWithProbe(ctx context.Context, dir, work string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	source, overlay := filepath.Join(work, "probe"), filepath.Join(work, "overlay.json")
	added, err := json.Marshal(map[string]map[string]string{
		"Replace": {filepath.Join(dir, "cmd", "fleetgate", "surface_probe.go"): source}})
	if err = errors.Join(err, os.WriteFile(source, probeSource, 0o644), os.WriteFile(overlay, added, 0o644)); err != nil {
		return "", err
	}
	program := filepath.Join(work, "fleetgate")
	_, err = goCommand(ctx, dir, "build", "-ldflags=-s -w", "-overlay", overlay, "-o", program, "./cmd/fleetgate")
	return program, err
}
