// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

// readmePrelude lets a shell run the manual's commands verbatim on the clusters that are already running. The programs
// are built, so make only has to know its targets.
const readmePrelude = `
kube() { "$KUBE" --dir "$RIG" "$@"; }
bin/kube() {
	[ "$1" = up ] || { kube "$@"; return; }
	kube status && eval "$(kube status | grep ^export)"
}
make() { command make --dry-run "$@"; }
exits() { # WANT: checks the exit code of the command before it, and marks the end of its output
	set -- $? "$1"
	printf '\036'
	[ "$1" = "$2" ] || { echo "exit code $1, want $2" && exit 1; }
}
`

// operatorPrelude gives a shell what the reader of a page has: the programs, and a kubeconfig with all clusters.
const operatorPrelude = `
set -o pipefail
eval "$(kube status | grep ^export)"
PATH=$PWD/bin:$(printf %s: "$ROOT"/.cache/helm-*)$PATH
export HELM_CACHE_HOME=$PWD/helm HELM_CONFIG_HOME=$PWD/helm HELM_DATA_HOME=$PWD/helm
`

// section is a section of a page in deploy/docs.
type section struct {
	page, heading string
	// replace has pairs of a text of the page, such as the name of a cluster, and what stands for it in the test.
	replace []string
	// shows maps words of a command to text that its output must contain.
	shows map[string]string
}

// followsSection runs the commands of a section in one shell. Each must exit with 0, or the code in its comment.
func (b bench) followsSection(s section) {
	b.Helper()
	commands, err := readme.Section(deploy+"docs/"+s.page, s.heading)
	if err != nil {
		b.Fatal(err)
	}
	script := readmePrelude + operatorPrelude
	for _, command := range commands {
		script += fmt.Sprintf("%s\nexits %d\n", strings.NewReplacer(s.replace...).Replace(command.Line), command.ExitCode())
	}
	out, err := b.shell(script)
	printed := strings.Split(out, "\x1e")
	if err != nil {
		b.Fatalf("%s: %s: %v\n%s", s.page, commands[max(0, len(printed)-2)].Line, err,
			strings.Join(printed[max(0, len(printed)-2):], ""))
	}
	for words, shown := range s.shows {
		i := slices.IndexFunc(commands, func(c readme.Command) bool { return strings.Contains(c.Line, words) })
		if i < 0 {
			b.Errorf("%s has no command with %q any more", s.page, words)
		} else if !strings.Contains(printed[i], shown) {
			b.Errorf("%s does not print %q:\n%s", commands[i].Line, shown, printed[i])
		}
	}
}

// followsReadme runs the commands of "Try it on Kubernetes". They stop the cluster, so this must be the last step.
func followsReadme(b bench) {
	b.wait("service/nginx-gateway-fleetgate", "delete") // the Service of the Gateway that the previous step deleted
	b.followsSection(section{page: "local-kubernetes.md", heading: "# Try it on Kubernetes, without Docker",
		shows: map[string]string{
			"kube up":                    "export KUBECONFIG=",
			"describe gtw nginx-gateway": " proxies", // The second Envoy may not be ready yet.
			"wait httproute/nginx-route": "is live",
			"--context c1 status":        "NotAllowedByListeners",
			"run -- curl":                welcome,
		}})
}

// shell runs a script in a directory that looks like a checkout after `make build`.
func (b bench) shell(script string) (string, error) {
	b.Helper()
	root, err := build.Root(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	kube, err := build.Program(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	dir := b.TempDir()
	for _, name := range []string{"Makefile", "deploy"} {
		if err := os.Symlink(filepath.Join(root, name), filepath.Join(dir, name)); err != nil {
			b.Fatal(err)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "bin"), 0o700); err != nil {
		b.Fatal(err)
	}
	program := filepath.Join(b.r.State().Images["fleetgate"].Root, "usr/local/bin/fleetgate")
	if err := os.Symlink(program, filepath.Join(dir, "bin/fleetgate")); err != nil {
		b.Fatal(err)
	}
	// Use a file, because background processes would keep a pipe open.
	output, err := os.Create(filepath.Join(dir, "output"))
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = output.Close() }()
	cmd := exec.CommandContext(b.Context(), "bash", "-c", script)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "KUBE="+kube, "RIG="+b.r.State().Dir, "ROOT="+root)
	cmd.Stdout, cmd.Stderr = output, output
	ended := cmd.Run()
	text, err := os.ReadFile(output.Name())
	if err != nil {
		b.Fatal(err)
	}
	return string(text), ended
}
