package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
)

// imagePlaceholderPattern matches the placeholder image name "fleetgate" in the manifests, both as the image of the
// replicas and as the image of the Envoy pods that the replicas create.
var imagePlaceholderPattern = regexp.MustCompile(`(?m)(^ *image: |FLEETGATE_FLEET_IMAGE, value: )fleetgate(\}?)$`)

// copyWithImageReference copies a file, and replaces the placeholder image name in it with the given image reference.
// It fails unless the placeholder occurs exactly the given number of times.
func copyWithImageReference(from, to, reference string, times int) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if found := len(imagePlaceholderPattern.FindAll(content, -1)); found != times {
		return fmt.Errorf("%s names the image fleetgate %d times, and %d were expected", from, found, times)
	}
	return os.WriteFile(to, imagePlaceholderPattern.ReplaceAll(content, []byte(`${1}"`+reference+`"${2}`)), 0o644)
}

// writeManifests writes the files for kubectl apply.
func (r *release) writeManifests(reference string) error {
	files, err := filepath.Glob(filepath.Join("deploy", "install*.yaml"))
	for _, file := range files {
		err = errors.Join(err, copyWithImageReference(file, filepath.Join(r.outDir, filepath.Base(file)), reference, 2))
	}
	return err
}

// packageChart packages the Helm chart, with the given image reference as the chart's default image.
func (r *release) packageChart(ctx context.Context, reference string) error {
	dir := filepath.Join(r.workDir, "chart")
	if err := os.CopyFS(dir, os.DirFS(filepath.Join("deploy", "chart"))); err != nil {
		return err
	}
	values := filepath.Join(dir, "values.yaml")
	if err := copyWithImageReference(values, values, reference, 1); err != nil {
		return err
	}
	return runQuietly(exec.CommandContext(ctx, r.helmPath, "package", dir, "--destination", r.outDir,
		"--version", r.chartVersion(), "--app-version", r.Version()))
}

func (r *release) chartVersion() string { return strings.TrimPrefix(r.Version(), "v") }

// chartsPath returns where the chart is pushed, such as registry.example/charts. Helm appends the chart's name, which
// would otherwise be that of the image.
func (r *release) chartsPath() string {
	return cmp.Or(strings.TrimPrefix(r.charts, "oci://"), path.Join(path.Dir(r.repository), "charts"))
}

// pushChartIfRequested pushes the chart as an OCI artifact if -push is set.
func (r *release) pushChartIfRequested(ctx context.Context) error {
	if !r.push {
		return nil
	}
	tag, err := name.NewTag(r.chartsPath() + "/fleetgate:" + r.chartVersion())
	if err != nil {
		return fmt.Errorf("push the chart: %w", err)
	}
	// The image push falls back to plain HTTP for a local registry automatically, but Helm needs a flag.
	registry, err := transport.Ping(ctx, tag.Registry, remote.DefaultTransport)
	if err != nil {
		return fmt.Errorf("push the chart to %s: %w", tag, err)
	}
	if err := runQuietly(exec.CommandContext(ctx, r.helmPath, "push",
		filepath.Join(r.outDir, "fleetgate-"+r.chartVersion()+".tgz"), "oci://"+path.Dir(tag.Context().Name()),
		fmt.Sprint("--plain-http=", registry.Insecure))); err != nil {
		return err
	}
	pushed, err := remote.Head(tag, remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain))
	if err != nil {
		return fmt.Errorf("read the digest of the chart %s: %w", tag, err)
	}
	fmt.Fprintln(os.Stderr, "pushed:", tag.Context().Digest(pushed.Digest.String()))
	return nil
}
