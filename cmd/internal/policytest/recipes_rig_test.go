package policytest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

// forWebsites holds settings of a Gateway that each recipe must override.
const forWebsites = `maxRequestBody: 1Mi, compression: [Gzip], errorPages: [{codes: [404], body: "Nothing here"}]`

// recipe is a rig that serves one section of the manual's page git-registry-s3.md at localhost.
type recipe struct {
	*rig
	name      string // The route, its policy and its Service have this name.
	heading   string
	dir       string   // Programs have this home and working directory.
	variables []string // Programs get only this environment.
}

// startRecipe applies the manifests of a section, whose Service leads to a port.
func startRecipe(t *testing.T, heading, name string, port int) *recipe {
	certificate, secret := selfSigned(t, "server-tls", "localhost")
	users, _, _ := strings.Cut(blockOf(t, "passwords.md", "## Require a password (basic auth)", "yaml"), "---\n")
	r := &recipe{rig: start(t, users+secret+serviceAt(name, port), withAgent), name: name, heading: heading,
		dir: t.TempDir()}
	ca := r.write("ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]})))
	r.variables = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + r.dir, "SSL_CERT_FILE=" + ca, "GIT_SSL_CAINFO=" + ca,
		"AWS_CA_BUNDLE=" + ca}
	local := strings.NewReplacer("name: tools", "name: edge", "name: storage", "name: edge", "port: 443", "port: $PORT",
		"gatewayClassName: fleetgate", "gatewayClassName: envoy", name+".example.com", "localhost")
	r.apply(policy("TrafficPolicy", "websites", "Gateway/edge", forWebsites+", timeouts: {request: 1ms}"))
	for _, section := range []string{"## Before you begin", heading} {
		r.apply(local.Replace(blockOf(t, "git-registry-s3.md", section, "yaml")))
	}
	return r
}

// blockOf returns the first code block of a language in a section of the manual.
func blockOf(t *testing.T, file, heading, language string) string {
	t.Helper()
	pages, err := readme.Pages("../../..")
	for _, page := range pages {
		for _, b := range page.Blocks {
			if page.File == "deploy/docs/"+file && b.Heading == heading && b.Language == language {
				return b.Text
			}
		}
	}
	t.Fatalf("%s has no %s below %q (%v)", file, language, heading, err)
	return ""
}

// shown returns the code with which the section checks its manifests.
func (r *recipe) shown(language string) string {
	return strings.ReplaceAll(blockOf(r.t, "git-registry-s3.md", r.heading, language), r.name+".example.com", r.host())
}

func (r *recipe) host() string { return fmt.Sprint("localhost:", r.port) }

// await waits until a new connection gets a response for a path: see matches.
func (r *recipe) await(want, path string, headers ...string) {
	r.t.Helper()
	r.becomesBy(&http.Transport{TLSClientConfig: clientOf("server-tls"), DisableKeepAlives: true}, want,
		"GET localhost"+path, headers...)
}

// dropPolicy leaves the route to the Gateway's settings, except for the timeout, which would hide the other settings.
func (r *recipe) dropPolicy() {
	r.apply(policy("TrafficPolicy", "websites", "Gateway/edge", forWebsites))
	r.remove("TrafficPolicy", r.name)
}

func (r *recipe) write(name, text string) string {
	file := filepath.Join(r.dir, name)
	r.must(os.WriteFile(file, []byte(text), 0o600))
	return file
}

func (r *recipe) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = r.dir, r.variables, time.Second
	return cmd
}

// run runs a shell script, which must succeed and print each of the texts.
func (r *recipe) run(script string, texts ...string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), 2*patience)
	defer cancel()
	out, err := r.command(ctx, "sh", "-ec", script).CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	for _, text := range texts {
		if !strings.Contains(string(out), text) {
			r.t.Errorf("%s: want %q, got\n%s", script, text, out)
		}
	}
}

// startServer runs a program until the test ends.
func (r *recipe) startServer(program string, args ...string) {
	var log bytes.Buffer
	cmd := r.command(r.t.Context(), program, args...)
	cmd.Stdout, cmd.Stderr = &log, &log
	r.must(cmd.Start())
	r.t.Cleanup(func() {
		cmd.Wait()
		if r.t.Failed() {
			r.t.Log(log.String())
		}
	})
}

func python() string { return cmp.Or(os.Getenv("PYTHON"), "python3") }

// fetched returns the path of a file of a tool, and lets deploy/fetch.py fetch the tool if the file is missing.
func fetched(t *testing.T, tool, version, file string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("../../../.cache", tool+"-"+version, file))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(path); err != nil {
		fetch := exec.Command(python(), "../../../deploy/fetch.py", tool, filepath.Dir(path))
		if out, err := fetch.CombinedOutput(); err != nil {
			t.Fatalf("fetching %s: %v\n%s", tool, err, out)
		}
	}
	return path
}
