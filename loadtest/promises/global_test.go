package promises

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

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
	s.says("one after the other: "+home+", west", "plan", "-f", proposed, "--cluster", home)
	s.says("default/gw of cluster west", "plan", "-f", proposed, "--cluster", home, "-o", "json")
	s.says("counts only in namespace fleetgate-system", "plan", "-f", proposed, "--cluster", "west")

	s.save("block.yaml", globalBlock("one", "soakSeconds: 0"))
	says("enforced in 2 of 2 clusters, by 4 of 4 Envoys\"")
	s.answerPath("one", 403, 403)
	s.says("Gateway default/gw (global)", "explain", s.westURL+"one", "--cluster", "west")
	losses, err := (&cmdclient.Client{Servers: s.adminAddresses()}).Change(t.Context(), "/v1/clusters/losses",
		api.LossesRequest{Cluster: home})
	if !strings.Contains(string(losses), api.Lifted) {
		t.Errorf("removing the home cluster does not name the policy: %s, %v", losses, err)
	}
	saveIn(t, s.westDir, "block.yaml", globalBlock("member", "emergency: true"))
	says("so this one has no effect")

	s.save("block.yaml", globalBlock("two", "soakSeconds: 3600"))
	says("by 2 of 4 Envoys. Cluster " + home + " has its turn. Waiting: west")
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
	s.says("global rollout", "history", "accesspolicy/block", "-n", "fleetgate-system")
	s.says("west is labelled", "cluster", "label", "west", "env=prod")
	s.answerPath("three", 200, 403)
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
