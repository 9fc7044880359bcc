// SPDX-License-Identifier: Apache-2.0

package apps

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/certs"
	"github.com/fleetgate/fleetgate/loadtest/internal/devtest"
)

// patience is how long a start or a flow may take on a busy machine, besides its pause.
const patience = 3 * time.Minute

// rig has the servers, the ways to them, and what their clients need.
type rig struct {
	t    *testing.T
	size form
	dir  string // $SHARED: the payload, the certificates, and the files of the servers

	ca, server certs.Pair // The server's certificate is for localhost.
	direct     *way
	kernels    []kernel
	scripts    atomic.Int64 // counts the scripts that have run, for $ID
	variables  []string     // the environment of all servers and clients; a later value replaces an earlier one
}

func newRig(t *testing.T, size form) *rig {
	r := &rig{t: t, size: size, dir: t.TempDir()}
	testdata, err := filepath.Abs("testdata")
	r.must(err)
	// The interpreter is named by its path, because a launcher such as pyenv's needs the real home directory.
	python, err := exec.Command(cmp.Or(os.Getenv("PYTHON"), "python3"), "-c",
		"import sys; print(sys.executable, end='')").Output()
	r.must(err)

	payload := make([]byte, size.payload)
	rand.NewChaCha8([32]byte{}).Read(payload)
	r.makeCertificates()
	ca := r.write("ca.crt", string(r.ca.PEM))
	r.write(".curlrc", "silent\nshow-error\nfail\nno-buffer\nheader = Expect:\n")
	r.variables = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + r.dir, "LC_ALL=C.UTF-8", "SHARED=" + r.dir,
		"TESTDATA=" + testdata, "PYTHON=" + string(python), "PYTHONDONTWRITEBYTECODE=1",
		"DATA=" + r.write("data", string(payload)), fmt.Sprint("PAUSE=", size.pause.Seconds()),
		"SSL_CERT_FILE=" + ca, "CURL_CA_BUNDLE=" + ca, "CURL_HOME=" + r.dir}
	return r
}

func (r *rig) makeCertificates() {
	var err error
	from, to := time.Now().Add(-time.Hour), time.Now().AddDate(0, 0, 1)
	r.ca, err = certs.New(&x509.Certificate{Subject: pkix.Name{CommonName: "apps"}, NotBefore: from, NotAfter: to,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, nil)
	r.must(err)
	r.server, err = certs.New(&x509.Certificate{Subject: pkix.Name{CommonName: "localhost"}, NotBefore: from,
		NotAfter: to, DNSNames: []string{"localhost"}}, &r.ca.Certificate)
	r.must(err)
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// write writes a file into the shared directory, and returns its path.
func (r *rig) write(name, text string) string {
	file := filepath.Join(r.dir, name)
	r.must(os.WriteFile(file, []byte(text), 0o600))
	return file
}

func (r *rig) setenv(variables ...string) { r.variables = append(r.variables, variables...) }

func (r *rig) getenv(name string) string {
	for _, variable := range slices.Backward(r.variables) {
		if value, ok := strings.CutPrefix(variable, name+"="); ok {
			return value
		}
	}
	return ""
}

// fetch puts a tool of deploy/fetch.py first in a list of directories, such as PATH.
func (r *rig) fetch(tool, list string) {
	dir := filepath.Join(r.dir, "tools", tool)
	out, err := exec.Command(r.getenv("PYTHON"), "../../../deploy/fetch.py", tool, dir).CombinedOutput()
	if err != nil {
		r.t.Fatalf("fetching %s: %v\n%s", tool, err, out)
	}
	r.setenv(list + "=" + strings.TrimSuffix(dir+":"+r.getenv(list), ":"))
}

// serve runs a script whose last command executes a server. It stops the server with the given signal when the test
// ends.
func (r *rig) serve(stop syscall.Signal, format string, args ...any) {
	dir, err := os.MkdirTemp(r.dir, "server")
	r.must(err)
	cmd := exec.Command("bash", "-ec", fmt.Sprintf(format, args...))
	cmd.Dir, cmd.Env = dir, slices.Clone(r.variables)
	server := devtest.Start(r.t, cmd, dir+".log")
	r.t.Cleanup(func() {
		if stop == syscall.SIGKILL {
			server.Kill()
		} else {
			server.Stop(stop)
		}
	})
}

// await repeats a script until it succeeds.
func (r *rig) await(w *way, app *application, script string) {
	r.t.Helper()
	failure := ""
	defer func() {
		if failure != "" {
			r.t.Log("the last try:", failure)
		}
	}()
	devtest.Until(r.t, app.name+" answers "+w.name, patience, func() bool {
		failure = r.run(w, app, script).failure
		return failure == ""
	})
}

// run runs the script of a client once, in an empty directory. It ends all that the script has left running.
func (r *rig) run(w *way, app *application, script string) result {
	id := fmt.Sprint("run", r.scripts.Add(1))
	dir := filepath.Join(r.dir, id)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return result{failure: err.Error()}
	}
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithTimeout(r.t.Context(), r.size.pause+patience)
	defer cancel()
	// The output goes to files, because a client in the background would keep a pipe open.
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", "exec >.output 2>.errors\n"+script)
	cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Setpgid: true}
	cmd.Env = slices.Concat(r.variables, []string{"HOME=" + dir, "ID=" + id, fmt.Sprint("PORT=", w.ports[app]),
		fmt.Sprint("URL=https://localhost:", w.ports[app])})
	began := time.Now()
	err := cmd.Run()
	took := time.Since(began)
	if cmd.Process != nil {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	}
	return readResult(dir, took, cmp.Or(ctx.Err(), err))
}

// readResult reads what a script has left in its directory.
func readResult(dir string, took time.Duration, failed error) result {
	output, err := os.ReadFile(filepath.Join(dir, ".output"))
	if own, missing := os.ReadFile(filepath.Join(dir, "took")); missing == nil && err == nil {
		took, err = time.ParseDuration(string(own))
	}
	if err := cmp.Or(failed, err); err != nil {
		errors, _ := os.ReadFile(filepath.Join(dir, ".errors"))
		errors = bytes.Join(bytes.Fields(errors), []byte(" "))
		return result{took: took,
			failure: fmt.Sprintf("%v after %s: %s", err, seconds(took), errors[max(0, len(errors)-300):])}
	}
	if len(output) == 0 {
		return result{took: took, failure: "the client printed nothing that could be compared"}
	}
	return result{size: len(output), digest: sha256.Sum256(output), took: took}
}
