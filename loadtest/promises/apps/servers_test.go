// SPDX-License-Identifier: Apache-2.0

package apps

import (
	"fmt"
	"net"
	"net/http"
	"net/http/cgi"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/fleetgate/fleetgate/loadtest/apiserver"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	kubebuild "github.com/fleetgate/fleetgate/loadtest/kube/build"
)

// Each function here starts a server on 127.0.0.1, gives its clients their settings, and returns the server's port.

func startGit(r *rig) int {
	git := r.installed("git", "git")
	r.setenv("GIT_CONFIG_NOSYSTEM=1", "GIT_TERMINAL_PROMPT=0", "GIT_SSL_CAINFO="+r.getenv("SSL_CERT_FILE"),
		"GIT_CONFIG_GLOBAL="+r.write("gitconfig", "[user]\nname=Alice\nemail=alice@example.com\n"+
			"[init]\ndefaultBranch=main\n[core]\ncompression=0\n[maintenance]\nauto=false\n[receive]\nautogc=false\n"))
	backend := &cgi.Handler{Path: git, Args: []string{"http-backend"}, Env: []string{"GIT_PROJECT_ROOT=" + r.dir,
		"GIT_HTTP_EXPORT_ALL=1", "REMOTE_USER=alice", "GIT_CONFIG_GLOBAL=" + r.getenv("GIT_CONFIG_GLOBAL")}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		req.TransferEncoding = nil // Package cgi refuses chunked bodies, although git can read them.
		backend.ServeHTTP(w, req)
	}))
	r.t.Cleanup(server.Close)
	return server.Listener.Addr().(*net.TCPAddr).Port
}

func startSeaweedFS(r *rig) int {
	r.fetch("seaweedfs", "PATH")
	r.fetch("boto3", "PYTHONPATH")
	r.setenv("AWS_CA_BUNDLE="+r.getenv("SSL_CERT_FILE"), "AWS_EC2_METADATA_DISABLED=true")
	identities := r.write("s3.json", `{"identities": [{"name": "alice", "actions": ["Admin"],
		"credentials": [{"accessKey": "alice", "secretKey": "wonderland"}]}]}`)
	port, others := freeport.Take(r.t), ""
	for _, flag := range []string{"master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port",
		"filer.port.grpc", "s3.port.grpc"} {
		other := freeport.Take(r.t)
		others += fmt.Sprintf(" -%s=%d", flag, other)
		if part, ok := strings.CutSuffix(flag, ".port.grpc"); ok { // No flag moves these sockets.
			r.t.Cleanup(func() { os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%d.sock", part, other)) })
		}
	}
	r.serve(syscall.SIGKILL, `exec weed server -dir=. -ip=127.0.0.1 -master.telemetry=false -volume.max=30 \
		-volume.minFreeSpace=0 -filer.localSocket=filer.sock -s3 -s3.localSocket=s3.sock -s3.port.iceberg=0 \
		-s3.config=%q -s3.port=%d %s`, identities, port, others)
	return port
}

func startRegistry(r *rig) int {
	r.fetch("skopeo", "PATH")
	// As root, skopeo would share the machine's cache of blobs between runs, and skip uploads.
	r.setenv("_CONTAINERS_ROOTLESS_UID=1", "REGISTRY_AUTH_FILE="+r.write("auth.json", "{}"))
	port := freeport.Take(r.t)
	// Behind the relay, the registry does not learn that its clients use TLS, so its URLs must be relative.
	config := r.write("registry.yaml", fmt.Sprintf(`{version: 0.1, storage: {filesystem: {rootdirectory: %q}},
  log: {level: error, accesslog: {disabled: true}}, http: {addr: "127.0.0.1:%d", relativeurls: true}}`, r.dir, port))
	r.serve(syscall.SIGKILL, "unset REGISTRY_AUTH_FILE; exec %q serve %q",
		r.installed("docker-registry", "docker-registry"), config)
	return port
}

func startWebDAV(r *rig) int {
	r.fetch("rclone", "PATH")
	port := freeport.Take(r.t)
	r.serve(syscall.SIGKILL, `cp "$DATA" data; exec rclone serve webdav . --addr 127.0.0.1:%d`, port)
	r.setenv("RCLONE_RETRIES=1", "RCLONE_LOW_LEVEL_RETRIES=1", "RCLONE_LOG_LEVEL=ERROR")
	return port
}

// startPostgreSQL runs a server that terminates TLS itself. PostgreSQL refuses to run as root. If the test does, the
// server runs as the user "nobody", in a directory that this user can reach.
func startPostgreSQL(r *rig) int {
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); found != nil { // Debian has it outside of PATH.
		r.setenv("PATH=" + filepath.Dir(found[len(found)-1]) + ":" + r.getenv("PATH"))
	} else {
		r.installed("initdb", "postgresql")
	}
	dir, err := os.MkdirTemp("", "fleetgate-postgresql")
	r.must(err)
	r.t.Cleanup(func() { os.RemoveAll(dir) })
	r.must(os.WriteFile(filepath.Join(dir, "tls.crt"), r.server.PEM, 0o600))
	r.must(os.WriteFile(filepath.Join(dir, "tls.key"), r.server.KeyPEM, 0o600))
	port := freeport.Take(r.t)
	r.serve(syscall.SIGQUIT, `cd %q
		if [ $EUID = 0 ]; then
			chown -R 65534:65534 .
			as='setpriv --reuid 65534 --regid 65534 --clear-groups --pdeathsig keep'
		fi
		$as initdb --no-sync --auth trust --username alice data
		exec $as postgres -D data -h 127.0.0.1 -p %d -k '' -c fsync=off -c ssl=on \
			-c ssl_cert_file=../tls.crt -c ssl_key_file=../tls.key`, dir, port)
	r.setenv("PGHOST=localhost", "PGHOSTADDR=127.0.0.1", "PGUSER=alice", "PGDATABASE=postgres",
		"PGSSLMODE=verify-full", "PGSSLROOTCERT="+r.getenv("SSL_CERT_FILE"))
	return port
}

func startWebSockets(r *rig) int {
	r.fetch("websockets", "PYTHONPATH")
	port := freeport.Take(r.t)
	r.serve(syscall.SIGKILL, `exec "$PYTHON" "$TESTDATA/sockets.py" server %d`, port)
	return port
}

func startEtcd(r *rig) int {
	r.fetch("etcd", "PATH")
	port := freeport.Take(r.t)
	r.serve(syscall.SIGKILL, `client=http://127.0.0.1:%d peer=http://127.0.0.1:%d
		exec etcd --listen-client-urls $client --advertise-client-urls $client --listen-peer-urls $peer \
			--initial-advertise-peer-urls $peer --initial-cluster default=$peer --unsafe-no-fsync`,
		port, freeport.Take(r.t))
	r.setenv("ETCDCTL_DIAL_TIMEOUT=1m", "ETCDCTL_COMMAND_TIMEOUT=1m", "ETCDCTL_KEEPALIVE_TIMEOUT=1m")
	return port
}

// gunicorn serves testdata/web.py with one worker, which has a number of threads.
func gunicorn(threads int) func(*rig) int {
	return func(r *rig) int {
		r.fetch("gunicorn", "PYTHONPATH")
		port := freeport.Take(r.t)
		// A backend must keep idle connections for longer than a proxy does, or a request can meet a closing one.
		r.serve(syscall.SIGINT, `exec "$PYTHON" -m gunicorn --bind 127.0.0.1:%d --threads %d --timeout 0 \
			--graceful-timeout 1 --keep-alive 4000 --no-control-socket --pythonpath "$TESTDATA" web:application`,
			port, threads)
		return port
	}
}

func startPHP(r *rig) int {
	port := freeport.Take(r.t)
	r.serve(syscall.SIGKILL, `exec %q -d upload_max_filesize=64M -d post_max_size=64M -d session.save_path="$PWD" \
		-S 127.0.0.1:%d "$TESTDATA/site.php"`, r.installed("php", "php-cli"), port)
	return port
}

func startKubernetes(r *rig) int {
	programs, err := kubebuild.Kubernetes(r.t.Context(), os.Stderr)
	r.must(err)
	server := apiserver.StartWith(r.t, "--tls-sni-cert-key="+r.write("tls.crt", string(r.server.PEM))+","+
		r.write("tls.key", string(r.server.KeyPEM)))
	r.setenv("KUBECTL="+filepath.Join(programs, "kubectl"), "TOKEN="+apiserver.AdminToken,
		"KUBECONFIG="+r.write("kubeconfig", fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: admin,
  contexts: [{name: admin, context: {user: admin}}],
  users: [{name: admin, user: {token: %[1]q}},
    {name: narrowed, user: {token: %[1]q, as: alice, as-user-extra: {example.com/scopes: [view]}}}]}`,
			apiserver.AdminToken)))
	address, err := url.Parse(server.Host)
	r.must(err)
	port, err := strconv.Atoi(address.Port())
	r.must(err)
	return port
}

// installed returns the path of a program that a package of the system provides.
func (r *rig) installed(program, from string) string {
	path, err := exec.LookPath(program)
	if err != nil {
		r.t.Fatalf("%v: install the package %s", err, from)
	}
	return path
}
