// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

// inContainer does what crictl exec does: it runs fleetgate with the namespaces and the settings of the process whose
// id is in the file $0.
const inContainer = `pid=$(cat "$0") && export $(tr '\0' '\n' </proc/$pid/environ | grep '^FLEETGATE_.*_FILE=') &&
exec nsenter --target $pid --mount --net --pid --root --wd /usr/local/bin/fleetgate "$@"`

// fromNode runs fleetgate in a replica's container, without the API server, and returns what it has printed.
func (b bench) fromNode(pod string, args ...string) string {
	b.Helper()
	output, err := os.Create(filepath.Join(b.TempDir(), "output"))
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = output.Close() }()
	pid := filepath.Join(b.c.Dir, "kubelet", "pids", install.Namespace, pod, "fleetgate")
	if _, err := b.r.Run(b.Context(), rig.Command{Args: append([]string{"sh", "-c", inContainer, pid}, args...),
		Stdout: output, Stderr: output}); err != nil {
		b.Fatal(err)
	}
	text, err := os.ReadFile(output.Name())
	if err != nil {
		b.Fatal(err)
	}
	return string(text)
}

// isOperatedFromNode runs while the API server is down. A user's context says so, and an operator on the node can
// still read, and act.
func (b bench) isOperatedFromNode() {
	b.enters(3, "fleetgate --context "+b.c.Name+" route list", "the API server does not answer")
	var said string
	defer func() { b.Log(said) }()
	b.until("an action is accepted, and the history names its author", func() bool {
		said = b.fromNode("fleetgate-0", "log-level", "info") + b.fromNode("fleetgate-0", "history", "--actions") +
			b.fromNode("fleetgate-0", "gateway", "list")
		return strings.Contains(said, "nginx-gateway") && strings.Contains(said, "info") &&
			strings.Contains(said, "system:serviceaccount:"+install.Namespace+":fleetgate ")
	})
}

// letsInOnCallUsers: the two bindings of the manual are enough for a user with a token.
func (b bench) letsInOnCallUsers() {
	b.followsSection(section{page: "security.md", heading: "## Who may use the admin port",
		replace: []string{"--group=on-call", "--serviceaccount=default:on-call"}})
	b.kubectl("create", "serviceaccount", "on-call")
	kubeconfig := filepath.Join(b.TempDir(), "kubeconfig")
	if err := os.WriteFile(kubeconfig, []byte(b.kubectl("config", "view", "--raw", "--minify", "--flatten")),
		0o600); err != nil {
		b.Fatal(err)
	}
	user := b
	user.c.Kubeconfig = kubeconfig
	user.kubectl("config", "set-credentials", "on-call", "--token", b.kubectl("create", "token", "on-call"))
	user.kubectl("config", "set-context", "--current", "--user", "on-call")
	var said string
	defer func() { b.Log(said) }()
	b.until("the user reads the history, by the current context", func() bool {
		var err error
		said, err = b.shell(readmePrelude + operatorPrelude + "KUBECONFIG=" + kubeconfig + " fleetgate history")
		return err == nil && strings.Contains(said, "using the current context")
	})
	b.kubectl("delete", "clusterrolebinding", "on-call-fleetgate")
}
