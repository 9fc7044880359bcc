// SPDX-License-Identifier: Apache-2.0

package promises

import (
	"strings"
	"syscall"
	"testing"
)

// TestCrashOfEnvoyIsSeen also replaces the leader, which must know the crashes and record none of them again.
func TestCrashOfEnvoyIsSeen(t *testing.T) {
	long(t)
	r := start(t, map[string]string{"gateway.yaml": base, "backends.yaml": backend("default", "web"),
		"route.yaml": route("default", "web", "/", "web")})
	r.allVote()
	r.waitLive("default", "web", 1, soon)
	for _, pid := range r.pidsOf("default/") {
		r.signal(pid, syscall.SIGSEGV)
	}
	const metric = `fleetgate_proxy_recent_crashes{cluster="dev",gateway="gw",gateway_namespace="default"} 2`
	r.hasMetric(metric)
	r.says("(signal: segmentation fault", "status")
	r.says("  1 (", "proxy", "list")
	r.says("it crashed", "proxy", "show", "gw-1")
	for _, proxy := range []string{"proxy/gw-1", "proxy/gw-2"} {
		r.says("HTTPRoute default/web (index", "history", proxy, "-o", "wide")
	}

	leader := r.awaitView().Leader
	r.signal(r.pids()[leader[:strings.LastIndex(leader, "-")]], syscall.SIGKILL)
	r.allVote()
	r.hasMetric(metric)
	r.save("route.yaml", route("default", "web", "/other", "web"))
	r.waitLive("default", "web", 2, soon)
	if out, _ := r.command("history", "-o", "wide"); strings.Count(out, "restart 1;") != 2 {
		t.Errorf("the history is:\n%s", out)
	}
	if out, _ := r.command("history", "--actions"); strings.Contains(out, "crashed") {
		t.Errorf("a crash is no action of an operator:\n%s", out)
	}
}
