// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// This file starts real servers that read paths in different ways. Each answers with the path that it has understood.

// sitePages are the pages of the site on each server, in the spelling that routes use.
var sitePages = []string{"/", "/admin", "/admin/users", "/admin/app.css", "/admin/help", "/administrator",
	"/admin.json", "/v1/jobs:purge", "/v1/jobs", "/users", "/users/7", "/users/7/edit", "/users/7/avatar",
	"/static/app.css", "/caf%C3%A9", "/caf%C3%A9/menu", "/.git/config", "/shop/", "/README.md"}

const nginxPages = `daemon off; master_process off; pid nginx.pid; error_log stderr crit;
events {}
http {
  access_log off;
  client_body_temp_path a; proxy_temp_path b; fastcgi_temp_path c; uwsgi_temp_path d; scgi_temp_path e;
  server { listen 127.0.0.1:%d; location / { return 200 $uri; } }
}
`

// startPathServers returns the manifests of the Services tomcat, express and nginx.
func startPathServers(t *testing.T) string {
	dir, ports := t.TempDir(), []int{freeport.Take(t), freeport.Take(t), freeport.Take(t)}
	config := filepath.Join(dir, "nginx.conf")
	if err := cmp.Or(os.CopyFS(dir, os.DirFS("testdata/tomcat")),
		os.WriteFile(config, fmt.Appendf(nil, nginxPages, ports[2]), 0o600)); err != nil {
		t.Fatal(err)
	}
	home := cmp.Or(os.Getenv("CATALINA_HOME"), "/usr/share/tomcat10")
	tomcat := exec.Command("java", "-XX:TieredStopAtLevel=1", "-Xmx128m", "-Dcatalina.home="+home, "-Dcatalina.base="+dir,
		fmt.Sprint("-Dport=", ports[0]), "-cp", home+"/bin/*", "org.apache.catalina.startup.Bootstrap", "start")
	express := exec.Command("node", append([]string{"testdata/express/pages.cjs", fmt.Sprint(ports[1])}, sitePages...)...)
	express.Env = append(express.Environ(), "NODE_PATH="+fetched(t, "express", "5.1.0", "node_modules"))
	for _, server := range []*exec.Cmd{tomcat, express, exec.Command("nginx", "-p", dir, "-c", config, "-e", "stderr")} {
		server.Stderr = t.Output()
		if err := server.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { server.Process.Kill(); server.Wait() })
	}
	manifests := ""
	for i, name := range pathServers {
		req, _ := http.NewRequest(http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d/admin", ports[i]), http.NoBody)
		for limit := time.Now().Add(3 * patience); !matches(send(req), "200|/admin"); time.Sleep(50 * time.Millisecond) {
			if time.Now().After(limit) {
				t.Fatalf("%s does not serve its pages: %s", name, send(req))
			}
		}
		manifests += serviceAt(name, ports[i])
	}
	return manifests
}

var pathServers = []string{"tomcat", "express", "nginx"}
