// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/local"
)

// opensConsole: the console reads what the user of its kubeconfig may read, and no more.
func opensConsole(b bench) {
	const account = "--serviceaccount=default:viewer"
	b.kubectl("create", "serviceaccount", "viewer")
	b.kubectl("create", "clusterrolebinding", "console", "--clusterrole=fleetgate-view", account)
	b.kubectl("-n", install.Namespace, "create", "role", "console", "--verb=get,list,create",
		"--resource=configmaps,pods,pods/portforward")
	b.kubectl("-n", install.Namespace, "create", "rolebinding", "console", "--role=console", account)
	for _, right := range [][]string{{"get", "/v1/overview"}, {"list", "pods", "-n", install.Namespace}} {
		b.until("the bindings are in force", func() bool {
			_, err := b.try(append([]string{"auth", "can-i", "--as=system:serviceaccount:default:viewer"}, right...)...)
			return err == nil
		})
	}
	viewer := b
	viewer.c.Kubeconfig = filepath.Join(b.TempDir(), "kubeconfig")
	config := b.kubectl("config", "view", "--minify", "--flatten")
	if err := os.WriteFile(viewer.c.Kubeconfig, []byte(config), 0o600); err != nil {
		b.Fatal(err)
	}
	viewer.kubectl("config", "set-credentials", "viewer", "--token", b.kubectl("create", "token", "viewer"))
	viewer.kubectl("config", "set-context", "--current", "--user", "viewer")

	asAdmin, asViewer := b.console(), viewer.console()
	for _, c := range []struct{ got, want string }{
		{asAdmin("history"), `"index"`},
		{asViewer("overview"), `"clusterCount"`},
		{asViewer("history"), "default:viewer may not get /v1/history"},
	} {
		if !strings.Contains(c.got, c.want) {
			b.Errorf("the console answers %.300q, want %q", c.got, c.want)
		}
	}

	b.kubectl("create", "clusterrolebinding", "inspector", "--clusterrole=fleetgate-inspect", account)
	b.until("the role fleetgate-inspect reads the history and the hostnames", func() bool {
		return strings.Contains(asViewer("history"), `"index"`) && strings.Contains(asViewer("hosts"), `"items"`)
	})
	for _, right := range [][]string{{"post", "/v1/hosts/prune"}, {"post", "/v1/backup"}, {"get", "/v1/keys"},
		{"get", "/v1/config"}, {"get", "/debug/pprof/heap"}, {"get", "secrets", "-n", install.Namespace}} {
		out, err := b.try(append([]string{"auth", "can-i", "--as=system:serviceaccount:default:viewer"}, right...)...)
		if !regexp.MustCompile(`(?m)^no\b`).MatchString(out) {
			b.Errorf("may the role fleetgate-inspect %s? %s, %v", right, out, err)
		}
	}
}

// console starts `fleetgate console` with the bench's kubeconfig, and returns a function that reads a page of it.
func (b bench) console() func(page string) string {
	program := filepath.Join(b.r.State().Images["fleetgate"].Root, "usr/local/bin/fleetgate")
	log := filepath.Join(b.TempDir(), "output")
	p, err := local.StartProcess(exec.Command(program, "console", "--no-browser", "--timeout", "1m", "--kubeconfig",
		b.c.Kubeconfig, "--system-namespace", install.Namespace), log)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(p.Kill)
	var address []string
	b.until("fleetgate console prints its address", func() bool {
		said, _ := os.ReadFile(log)
		select {
		case <-p.Ended():
			b.Fatalf("fleetgate console has ended: %s", said)
		default:
		}
		address = regexp.MustCompile(`(http://\S+)/ui/#secret=(\w+)\n`).FindStringSubmatch(string(said))
		return address != nil
	})
	return func(page string) string {
		request, err := http.NewRequestWithContext(b.Context(), http.MethodGet, address[1]+"/v1/"+page, nil)
		if err != nil {
			b.Fatal(err)
		}
		request.Header.Set("Fleetgate-Secret", address[2])
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			b.Fatal(err)
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return string(body)
	}
}
