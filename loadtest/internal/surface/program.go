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
var probe []byte

// addProgram builds fleetgate, and adds what only the running program can tell.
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
		item, follows := strings.CutPrefix(strings.TrimSpace(line), "~")
		t.items[item] = !follows
	}
	return t.addReplica(ctx, program, work, routes)
}

// buildWithProbe builds the fleetgate of dir, with probe.go.txt, into work.
func buildWithProbe(ctx context.Context, dir, work string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	source, overlay := filepath.Join(work, "probe"), filepath.Join(work, "overlay.json")
	added, err := json.Marshal(map[string]map[string]string{
		"Replace": {filepath.Join(dir, "cmd", "fleetgate", "surface_probe.go"): source}})
	if err = errors.Join(err, os.WriteFile(source, probe, 0o644), os.WriteFile(overlay, added, 0o644)); err != nil {
		return "", err
	}
	program := filepath.Join(work, "fleetgate")
	_, err = goCommand(ctx, dir, "build", "-ldflags=-s -w", "-overlay", overlay, "-o", program, "./cmd/fleetgate")
	return program, err
}
