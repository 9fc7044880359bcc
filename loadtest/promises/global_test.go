package promises

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	cmdclient "github.com/fleetgate/fleetgate/cmd/client"
)

func globalBlock(path, global string) string {
	return `apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: block, namespace: fleetgate-system}
spec:
  global: {` + global + `}
  rules: [{action: Deny, match: {paths: [{prefix: /` + path + `}]}}, {action: Allow}]
`
}

// answerPath waits until ten new connections to each Gateway get its status for a path.
func (s twoSites) answerPath(path string, east, west int) {
	s.t.Helper()
	c := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: sayWithin}
	for url, want := range map[string]int{s.eastURL + path: east, s.westURL + path: west} {
		inARow := 0
		s.until(url+" answers "+http.StatusText(want), soon, func() bool {
			inARow++
			if resp, err := c.Get(url); err != nil || resp.Body.Close() != nil || resp.StatusCode != want {
				inARow = 0
			}
			return inARow == 10
		})
	}
}

// TestGlobalPolicy plans a policy for two clusters, and rolls it out past a lost leader, a crash of a real Envoy and an
// invalid edit.
func TestGlobalPolicy(t *testing.T) {
	long(t)
	s := startTwoSites(t)
	s.allVote()
	home, proposed := filepath.Base(s.dir), t.TempDir()
	says := func(text string) { t.Helper(); s.says(text, "policy", "list", "-o", "json") }
	saveIn(t, proposed, "block.yaml", globalBlock("one", ""))
	s.says("in waves: "+home+", west", "plan", "-f", proposed, "--cluster", home)
	s.says("default/gw of cluster west", "plan", "-f", proposed, "--cluster", home, "-o", "json")
	s.says("counts only in namespace fleetgate-system", "plan", "-f", proposed, "--cluster", "west")

	s.staysHealthy("a global rollout", func() {
		s.save("block.yaml", globalBlock("one", fmt.Sprintf("soakSeconds: %d, maxRefusedPercent: 100", times(8)-1)))
		says("enforced in 2 of 2 clusters, by 4 of 4 Envoys\"")
	})
	s.answerPath("one", 403, 403)
	s.says("Gateway default/gw (global)", "explain", s.westURL+"one", "--cluster", "west")
	losses, err := (&cmdclient.Client{Servers: s.adminAddresses()}).Change(t.Context(), "/v1/clusters/losses",
		api.LossesRequest{Cluster: home})
	if !strings.Contains(string(losses), api.Lifted) {
		t.Errorf("removing the home cluster does not name the policy: %s, %v", losses, err)
	}

	s.save("block.yaml", globalBlock("two", "soakSeconds: 3600, maxRefusedPercent: 100"))
	says("by 2 of 4 Envoys. Cluster " + home + " has its turn. Waiting: west")
	s.isHealthy("has its turn")
	saveIn(t, s.westDir, "block.yaml", globalBlock("member", "emergency: true"))
	says("so this one has no effect")
	leader := s.awaitView().Leader
	s.signal(s.pids()[leader[:strings.LastIndex(leader, "-")]], syscall.SIGKILL)
	s.allVote()
	s.answerPath("two", 403, 200)
	for _, pid := range s.pidsOf("default/") {
		s.signal(pid, syscall.SIGSEGV)
	}
	says("crashed (signal: segmentation fault")
	s.answerPath("one", 403, 403)

	s.save("block.yaml", globalBlock("three", "emergency: true, clusterSelector: {matchLabels: {env: prod}}"))
	says("applies to no Gateway")
	s.says("west gains the global policy block", "cluster", "label", "west", "env=prod,region=eu", "--dry-run")
	s.says("west does not get the global policy block, which selects env=prod", "cluster", "label", "west", "env=prd",
		"--dry-run")
	s.says("global rollout", "history", "accesspolicy/block", "-n", "fleetgate-system")
	s.says("west is labelled", "cluster", "label", "west", "env=prod")
	s.answerPath("three", 200, 403)
	says("It leaves out cluster " + home)
	s.says("cluster "+home+" is left out: the cluster's labels do not match clusterSelector env=prod", "policy", "show",
		"block", "--cluster", home)
	s.save("block.yaml", globalBlock("four", "gatewaySelector: {matchExpressions: [{key: a, operator: Is}]}"))
	says("this version is invalid, so generation 3 stays: enforced in 1 of 1 clusters")
	s.answerPath("three", 200, 403)
	s.says("generation 3 stays", "wait", "accesspolicy/block", "-n", "fleetgate-system", "--cluster", home, "--timeout=1s")
	s.answerPath("member", 200, 200)
	if err := os.Remove(filepath.Join(s.dir, "block.yaml")); err != nil {
		t.Fatal(err)
	}
	s.answerPath("three", 200, 200)
}

// countRefusals requests a URL until the test ends, and counts the answers that refuse the request.
func countRefusals(t *testing.T, url string) *atomic.Int64 {
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	t.Cleanup(func() { stop(); wg.Wait() })
	c, refused := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: sayWithin}, new(atomic.Int64)
	wg.Go(func() {
		for pace := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-pace {
			resp, err := c.Get(url)
			if err == nil && resp.Body.Close() == nil && resp.StatusCode/100 == 4 {
				refused.Add(1)
			}
		}
	})
	return refused
}

// TestAGlobalPolicyThatRefusesTooMuchGoesBack sends requests to two clusters, while mistaken versions of a policy deny
// everything, deny the busy path, and limit the rate. The second cluster refuses no request.
func TestAGlobalPolicyThatRefusesTooMuchGoesBack(t *testing.T) {
	long(t)
	s := startTwoSites(t)
	s.allVote()
	home, proposed := filepath.Base(s.dir), t.TempDir()
	east, west := countRefusals(t, s.eastURL+"busy"), countRefusals(t, s.westURL+"busy")
	stops := func(policy, says string) {
		t.Helper()
		s.save("block.yaml", policy)
		s.says(says, "status")
		s.says("rollout Stopped", "policy", "show", "block")
		s.answerPath("busy", 200, 200)
		out, _ := s.command("status")
		t.Logf("the first cluster has refused %d requests, and status says:\n%s", east.Load(), out)
		if n := west.Load(); n > 0 {
			t.Fatalf("the second cluster has refused %d requests", n)
		}
	}
	saveIn(t, proposed, "block.yaml", globalBlock("", ""))
	if out, code := s.command("plan", "-f", proposed, "--cluster", home); code != 2 ||
		!strings.Contains(out, "it denies every request") {
		t.Errorf("plan exits with %d:\n%s", code, out)
	}
	stops(globalBlock("", "emergency: true"), "it denies every request, so no version is in force")
	if n := east.Load(); n > 0 {
		t.Fatalf("the first cluster has refused %d requests", n)
	}
	stops(globalBlock("busy", ""), "in cluster "+home+" it refused ")

	s.save("block.yaml", globalBlock("busy", "soakSeconds: 0")+"  mode: Report\n")
	s.says("reporting only, in 2 of 2 clusters", "policy", "show", "block")
	s.says(" Report ", "policy", "list")
	s.until("policy show counts what the policy would refuse", soon, func() bool {
		out, _ := s.command("policy", "show", "block")
		return regexp.MustCompile(`would have refused [1-9]\d* of`).MatchString(out)
	})

	s.save("block.yaml", globalBlock("flood", "emergency: true"))
	s.answerPath("flood", 403, 403)
	countRefusals(t, s.eastURL+"flood")
	s.staysHealthy("a rollout with traffic", func() {
		s.save("block.yaml", globalBlock("flood}, {prefix: /rare", "soakSeconds: 3"))
		s.says("enforced in 2 of 2 clusters, by 4 of 4 Envoys. In its rollout it refused", "policy", "show", "block")
	})
	s.says("rollout Finished", "policy", "show", "block")
	stops(globalBlock("flood", "")+"  rateLimits: [{requests: 1, per: Minute}]\n", "with the earlier version")
	s.answerPath("rare", 403, 403)
	out, _ := s.command("policy", "show", "block")
	t.Log(out)
}

// keepConnecting opens TCP connections from a loopback address until the test ends, and counts the refused ones.
func keepConnecting(t *testing.T, from, url string) *atomic.Int64 {
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	t.Cleanup(func() { stop(); wg.Wait() })
	dialer, refused := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}, new(atomic.Int64)
	c := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dialer.DialContext},
		Timeout: sayWithin}
	wg.Go(func() {
		for pace := time.Tick(40 * time.Millisecond); ctx.Err() == nil; <-pace {
			if resp, err := c.Get(url); err != nil || resp.Body.Close() != nil {
				refused.Add(1)
			}
		}
	})
	return refused
}

// TestAGlobalPolicyThatRefusesConnectionsGoesBack: a version refuses the clients of a TCP route, and none of the
// Gateway's HTTP requests. A scanner that an earlier version also refused causes no rollback.
func TestAGlobalPolicyThatRefusesConnectionsGoesBack(t *testing.T) {
	long(t)
	const user, scanner = "127.0.0.2", "127.0.0.3"
	s := startTwoSites(t)
	s.allVote()
	deny := func(addresses, global string) {
		s.save("block.yaml", globalBlock("none", global)+"  addresses: {deny: ["+addresses+"]}\n")
	}
	countRefusals(t, s.eastURL)
	users := keepConnecting(t, user, s.streamURL)
	deny(scanner, "emergency: true")
	s.says("enforced in 2 of 2 clusters, by 4 of 4 Envoys", "policy", "show", "block")
	scans := keepConnecting(t, scanner, s.streamURL)
	deny(scanner+", 192.0.2.1", "soakSeconds: 1")
	s.says("In its rollout it refused 0% of", "policy", "show", "block")
	s.says("rollout Finished", "policy", "show", "block")
	if users.Load() > 0 || scans.Load() == 0 {
		t.Fatalf("%d connections of the user are refused, and %d of the scanner", users.Load(), scans.Load())
	}

	deny(scanner+", "+user, "")
	s.says(" connections, and the limit for new refusals is 10%", "status")
	s.says("rollout Stopped", "policy", "show", "block")
	t.Logf("%d connections of the user were refused", users.Load())
	scans.Store(0)
	s.until("the user gets in while the scanner is refused 20 times", soon, func() bool {
		if users.Swap(0) > 0 {
			scans.Store(0)
		}
		return scans.Load() >= 20
	})
}
