package promises

import (
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/internal/prometheus"
)

// rejectedRoute returns a route that Envoy rejects under --test-re2-program 100.
func rejectedRoute(name string, n int) string {
	return strings.Replace(route("default", name, "/x", "a"), "PathPrefix, value: /x",
		fmt.Sprintf(`RegularExpression, value: "/%d[a-z]{1,200}"`, n), 1)
}

// TestHistoryTellsWhenAChangeWasLive also checks what the metrics say of the same changes.
func TestHistoryTellsWhenAChangeWasLive(t *testing.T) {
	long(t)
	r := start(t, map[string]string{"gateway.yaml": base, "backends.yaml": backend("default", "a")},
		"--test-re2-program", "100")
	edit := func(n int) string { return route("default", "shop", fmt.Sprint("/", n), "a") }
	live := r.editsUntil("shop", edit, func(l api.Liveness) bool { return l.State == api.ChangeLive })
	if live.Proxies != (api.Count{Good: 2, Total: 2}) || len(live.Stages) != 4 || live.Seconds <= 0 {
		t.Errorf("a change is live with %+v", live)
	}
	r.hasMetric(`fleetgate_objects{cluster="dev",kind="Route",state="live"} 1`)

	envoy := r.pidsOf("default/")[0]
	r.signal(envoy, syscall.SIGSTOP)
	defer func() { _ = syscall.Kill(envoy, syscall.SIGCONT) }()
	r.editsUntil("shop", edit, func(l api.Liveness) bool { return l.String() == "1/2, waiting" })
	r.hasMetric(`fleetgate_objects{cluster="dev",kind="Route",state="pending"} 1`)
	r.signal(envoy, syscall.SIGCONT)
	r.hasMetric(`fleetgate_proxy_lag_seconds{cluster="dev"} 0`)

	r.editsUntil("shop", func(n int) string { return rejectedRoute("shop", n) },
		func(l api.Liveness) bool { return l.State == api.ChangeRejected })
	lint := exec.CommandContext(t.Context(), prometheus.Promtool(t), "check", "metrics")
	lint.Stdin = strings.NewReader(r.hasMetric(`fleetgate_objects{cluster="dev",kind="Route",state="rejected"} 1`))
	if out, err := lint.CombinedOutput(); err != nil {
		t.Errorf("promtool check metrics: %v\n%s", err, out)
	}
}

func (r *rig) signal(pid int, s syscall.Signal) {
	r.t.Helper()
	if err := syscall.Kill(pid, s); err != nil {
		r.t.Fatal(err)
	}
}

// editsUntil saves a version of a route, and waits until the history has it with a liveness that is ok. If a change of
// leader makes that unknown, or the route had to wait for its backend, it saves another version.
func (r *rig) editsUntil(name string, version func(n int) string, ok func(api.Liveness) bool) (live api.Liveness) {
	r.t.Helper()
	var before uint64
	saved := false
	r.until("the history tells the state of "+name, soon, func() bool {
		var history struct{ Items []api.Change }
		out, code := r.command("history", "httproute/"+name, "--limit", "1", "-o", "json")
		out = out[max(0, strings.Index(out, "{")):] // a notice may precede it
		if code != 0 || json.NewDecoder(strings.NewReader(out)).Decode(&history) != nil {
			return false
		}
		newest := append(history.Items, api.Change{})[0]
		if !saved {
			before, saved = newest.Index, true
			r.save(name+".yaml", version(int(before)))
		}
		if newest.Index <= before {
			return false
		}
		live = *newest.Live
		saved = live.State != api.ChangeUnknown && live.State != api.ChangeNotSent
		return ok(live)
	})
	return live
}

// hasMetric returns the metrics of a replica, once those of one have a line.
func (r *rig) hasMetric(line string) (page string) {
	r.t.Helper()
	r.until("a replica has the metric "+line, soon, func() bool {
		for _, admin := range r.adminAddresses() {
			resp, err := client.Get("http://" + admin + "/metrics")
			if err != nil {
				continue
			}
			text, err := io.ReadAll(resp.Body)
			_ = resp.Body.Close()
			page = string(text)
			if err == nil && strings.Contains(strings.ReplaceAll(page, `,member="dev"`, ""),
				"\n"+line+"\n") {
				return true
			}
		}
		return false
	})
	return page
}
