// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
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
