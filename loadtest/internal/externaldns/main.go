// SPDX-License-Identifier: Apache-2.0

// Command externaldns builds external-dns for tests, once for each version, and prints its path. The table of providers
// has only the one whose package is the argument, such as rfc2136, because the clients of all clouds would be most of
// the code to compile.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
)

const externalDNS, pinningModule = "sigs.k8s.io/external-dns", "loadtest/promises/lab/testdata/externaldns"

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: externaldns PROVIDER")
	}
	program, err := buildWith(context.Background(), os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	_, _ = fmt.Fprint(os.Stdout, program)
}

func buildWith(ctx context.Context, provider string) (string, error) {
	source, err := build.Source(ctx, pinningModule, externalDNS)
	if err != nil {
		return "", err
	}
	root, err := build.Root(ctx)
	if err != nil {
		return "", err
	}
	name := "external-dns-" + provider + "-" + source.Version
	if program, err := filepath.EvalSymlinks(filepath.Join(root, ".cache/kube/bin", name)); err == nil {
		return program, nil
	}
	_, _ = fmt.Fprintln(os.Stderr, "build: external-dns (once; a minute or two)")
	dir, err := os.MkdirTemp("", "external-dns")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	module, err := filepath.Rel(root, dir)
	err = errors.Join(err, os.CopyFS(dir, os.DirFS(filepath.Join(root, pinningModule))),
		os.CopyFS(filepath.Join(dir, "source"), os.DirFS(source.Dir)), keepProvider(dir, provider))
	if err != nil {
		return "", err
	}
	return build.Tool(ctx, module, name, externalDNS)
}

// keepProvider lets the module in a directory use the copy of external-dns below it, with only one provider.
func keepProvider(dir, provider string) error {
	isOther := func(line string) bool {
		return strings.Contains(line, "external-dns/provider/") && !strings.HasSuffix(line, "/"+provider+`"`) ||
			strings.Contains(line, "externaldns.Provider") && !strings.Contains(line, " "+provider+".New")
	}
	return errors.Join(
		editLines(filepath.Join(dir, "go.mod"), func(lines []string) []string {
			return append(lines, "replace "+externalDNS+" => ./source\n")
		}),
		editLines(filepath.Join(dir, "source/provider/factory/provider.go"), func(lines []string) []string {
			return slices.DeleteFunc(lines, isOther)
		}))
}

func editLines(file string, change func(lines []string) []string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return os.WriteFile(file, []byte(strings.Join(change(strings.Split(string(text), "\n")), "\n")), 0o600)
}
