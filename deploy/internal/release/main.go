// Command release builds everything that a release consists of: see deploy/docs/release.md. It publishes nothing,
// unless -push is set. Run it in the root of the repository, with make release.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/fleetgate/fleetgate/deploy/internal/program"
)

// release is a release that is being built.
type release struct {
	program.Stamp
	repository         string // the image repository, such as registry.example/fleetgate
	charts             string // where to push the chart, "" = beside the image
	push               bool
	helmPath, syftPath string // paths of these programs
	workDir            string // directory for intermediate files
	outDir             string // directory for the files of the release, inside workDir
}

var architectures = []string{"amd64", "arm64"}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	var r release
	version := flag.String("version", "", "such as v1.2.3 (default: the tag of the commit, else v0.0.0-gCOMMIT)")
	parent := flag.String("out", filepath.Join("bin", "release"), "directory for the directory of the version")
	archiveOnly := flag.Bool("archive-only", false, "build only the archive for this machine")
	flag.StringVar(&r.repository, "image", "fleetgate", "name of the image in the manifests, without a tag")
	flag.BoolVar(&r.push, "push", false, "push the image and the chart, with the credentials of docker login")
	flag.StringVar(&r.charts, "charts", "", "where to push the chart (default: charts beside the image)")
	flag.StringVar(&r.helmPath, "helm", "helm", "path of helm")
	flag.StringVar(&r.syftPath, "syft", "syft", "path of syft")
	flag.Parse()
	if r.Stamp, err = program.StampOf(ctx, ".", *version); err != nil {
		return err
	}
	if err := r.validate(); err != nil {
		return err
	}
	steps := []func(context.Context) error{r.buildImage, r.buildArchives, r.writeChecksums, r.pushImageIfRequested,
		r.pushChartIfRequested}
	if *archiveOnly {
		steps = []func(context.Context) error{
			func(ctx context.Context) error { return r.buildArchive(ctx, runtime.GOOS, runtime.GOARCH) }, r.writeChecksums}
	}
	return r.build(ctx, *parent, steps)
}

// build runs the steps. The output directory, parent/VERSION, appears only if all steps succeed.
func (r *release) build(ctx context.Context, parent string, steps []func(context.Context) error) (err error) {
	target := filepath.Join(parent, r.Version())
	if _, err := os.Lstat(target); err == nil {
		return fmt.Errorf("%s exists: remove it to build this version again", target)
	}
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return err
	}
	if r.workDir, err = os.MkdirTemp(parent, ".work-*"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(r.workDir)) }()
	r.outDir = filepath.Join(r.workDir, "out")
	if err := os.Mkdir(r.outDir, 0o755); err != nil {
		return err
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if err := os.Rename(r.outDir, target); err != nil {
		return err
	}
	fmt.Println(target)
	return nil
}

// outputPath returns the path of a file of the release, such as fleetgate_v1.2.3_image.tar for "image.tar".
func (r *release) outputPath(suffix string) string {
	return filepath.Join(r.outDir, "fleetgate_"+r.Version()+"_"+suffix)
}

// runQuietly runs a command, and shows its output only if it fails.
func runQuietly(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, strings.TrimSpace(string(out)))
	}
	return nil
}
