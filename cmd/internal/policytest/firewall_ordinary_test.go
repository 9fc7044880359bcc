// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/tools/txtar"
)

func TestFirewallPassesOrdinaryRequests(t *testing.T) {
	t.Parallel()
	f := startFirewall(t)
	r := start(t, f.service+protected("a", inspected("")))
	all, err := txtar.ParseFile("testdata/firewall/ordinary.txtar")
	r.must(err)
	for _, c := range all.Files {
		head, body, _ := strings.Cut(strings.TrimSpace(string(c.Data)), "\n\n")
		lines := strings.Split(strings.Replace(head, " /", " a.example/", 1), "\n")
		if got := send(r.request(lines[0], strings.ReplaceAll(body, "\n", "\r\n"), lines[1:]...)); !matches(got, "200") {
			t.Errorf("%s gets %.3s: %s", c.Name, got, f.takeLog())
		}
	}
}

// inspect puts a firewall in front of a recipe.
func (r *recipe) inspect(fields string) {
	f := startFirewall(r.t)
	r.t.Cleanup(func() { r.t.Log(f.log) })
	r.apply(f.service + policy("AccessPolicy", "firewall", "Gateway/edge", inspected(fields)))
	r.await("403|content-length: 0", "/?"+traversal)
}

// TestMeasureFirewallWithRealClients runs the clients of the manual's recipes through a firewall.
func TestMeasureFirewallWithRealClients(t *testing.T) {
	if !measuring() {
		t.Skip("it downloads servers and clients: run make measure")
	}
	t.Run("git", func(t *testing.T) {
		r := startGitRecipe(t)
		r.inspect("")
		r.run("head -c 5M /dev/urandom > large; git add large; git commit -m large\n" + r.shown("sh") +
			"cmp large copy/large")
	})
	t.Run("skopeo", func(t *testing.T) {
		r := startRegistryRecipe(t)
		r.inspect("")
		r.run("head -c 5M /dev/urandom > large; tar cz large > layer.tar.gz\n" + r.shown("sh") +
			"cmp layer.tar.gz copy/$(sha256sum layer.tar.gz | cut -c -64)")
	})
	t.Run("boto3", func(t *testing.T) {
		r := startS3Recipe(t)
		r.inspect("maxBody: 0") // Objects have any type, or none.
		r.run(fmt.Sprintf("%q %q", python(), r.write("shown.py", r.shown("python"))))
		r.s3Answers("multipart 40: ok", "metadata run_id: ok", "get none: NoSuchKey", "key plain: ok")
	})
}

// TestFirewallPassesGitAsTheManualSays sends the requests of git and git-lfs, by default and with the page's settings.
func TestFirewallPassesGitAsTheManualSays(t *testing.T) {
	t.Parallel()
	f := startFirewall(t)
	page, err := os.ReadFile("../../../deploy/docs/firewall.md")
	if err != nil {
		t.Fatal(err)
	}
	advice := regexp.MustCompile("Git LFS.*\\| `(.*)`.*`(.*)` \\|").FindStringSubmatch(string(page))
	if advice == nil {
		t.Fatal("the page has no exemption for Git LFS")
	}
	exemption := "exemptions: [" + advice[1] + "]"
	r := start(t, f.service+protected("default", inspected(""))+protected("exempt", inspected(exemption))+
		protected("lfs", inspected(exemption+", "+advice[2])))
	var wants bytes.Buffer // git compresses a long list of the commits that it wants.
	compressor := gzip.NewWriter(&wants)
	fmt.Fprint(compressor, strings.Repeat("0032want "+strings.Repeat("a", 40)+"\n", 60)+"00000009done\n")
	r.must(compressor.Close())
	const asLFS = "Content-Type: application/vnd.git-lfs+json; charset=utf-8"
	const asFetch = "Content-Type: application/x-git-upload-pack-request"
	oid := strings.Repeat("0123abcd", 8)
	for _, c := range []struct {
		line, body string
		headers    []string
		want       string // by default, with the exemption, and with all that the page advises
	}{
		{"GET /team/shop.git/info/refs?service=git-upload-pack", "", []string{"Git-Protocol: version=2"}, "200 200 200"},
		{"GET /team/shop/info/refs?service=git-receive-pack", "", nil, "200 200 200"},
		{"POST /team/shop.git/git-upload-pack", "0014command=ls-refs\n0000", []string{asFetch}, "200 200 200"},
		{"POST /team/shop.git/git-upload-pack", wants.String(), []string{asFetch, "Content-Encoding: gzip"}, "200 200 200"},
		{"POST /team/shop.git/git-receive-pack", "0000PACK" + strings.Repeat("\x00\xff", 1<<20),
			[]string{"Content-Type: application/x-git-receive-pack-request"}, "200 200 200"},
		{"GET /team/.github.git/info/refs?service=git-upload-pack", "", nil, "403 200 200"},
		{"POST /team/shop.git/info/lfs/locks/verify", `{"ref":{"name":"refs/heads/main"}}`, []string{asLFS}, "403 200 200"},
		{"POST /team/shop.git/info/lfs/objects/batch", `{"operation":"upload","objects":[{"oid":"` + oid +
			`","size":100000}],"transfers":["lfs-standalone-file","basic","ssh"],"hash_algo":"sha256"}`, []string{asLFS},
			"403 200 200"},
		{"PUT /team/shop.git/info/lfs/objects/" + oid, strings.Repeat("a,b\n", 25_000),
			[]string{"Content-Type: text/plain; charset=utf-8"}, "413 413 200"},
		{"GET /team/shop.git/info/lfs/objects/" + oid, "", nil, "403 200 200"},
		{"GET /?" + traversal, "", nil, "403 403 403"},
	} {
		var got []string
		for _, host := range []string{"default", "exempt", "lfs"} {
			line := strings.Replace(c.line, " /", " "+host+".example/", 1)
			got = append(got, send(r.request(line, c.body, c.headers...))[:3])
		}
		if log := f.takeLog(); strings.Join(got, " ") != c.want {
			t.Errorf("%s: want %s, got %s: %s", c.line, c.want, got, log)
		}
	}
}
