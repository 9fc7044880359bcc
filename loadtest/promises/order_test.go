package promises

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
)

// TestRecoveryTakesNoEnvoyBack: the pod of a Service is replaced many times. Then two replicas lose their disks, and
// the group is recovered on the third. The Envoys are connected to the empty replicas while these replay the log, and
// never learn of the pods that are gone.
func TestRecoveryTakesNoEnvoyBack(t *testing.T) {
	long(t)
	var stray atomic.Int64
	gone := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { stray.Add(1) }))
	defer gone.Close()
	r := start(t, map[string]string{"gateway.yaml": base, "route.yaml": route("default", "r", "/", "web"),
		"service.yaml": serviceOf("web", ""), "pod.yaml": endpoint("web", portOf(gone))})
	for i := range 60 { // the log stays at the old pod for many entries
		name := fmt.Sprint("filler-", i)
		r.save(name+".yaml", route("default", name, "/"+name, "web"))
		r.waitLive("default", name, 1, soon)
	}
	r.save("pod.yaml", endpoint("web", answerWeb(t, "new")))
	answers := &tally{from: map[string]int{}}
	answers.keepAsking(t, fmt.Sprintf("http://127.0.0.1:%d/", r.port))
	r.settles(answers, "new")
	r.save("last.yaml", route("default", "last", "/last", "web"))
	r.waitLive("default", "last", 1, soon)
	r.allVote()
	stray.Store(0)

	survivor := r.loseTwoDisks()
	bin, _ := build()
	if out, err := exec.CommandContext(t.Context(), bin, "recover", "--yes", "--config",
		filepath.Join(r.state, survivor, "serve.yaml")).CombinedOutput(); err != nil {
		t.Fatalf("recover: %v\n%s", err, out)
	}
	r.allVote()
	r.save("later.yaml", route("default", "later", "/later", "web"))
	r.waitLive("default", "later", 1, soon)
	if _, lost := r.settles(answers, "new"); len(lost) > 0 || stray.Load() > 0 {
		t.Errorf("%d requests went to a pod that is gone, and these were lost: %v", stray.Load(), lost)
	}
	r.save("pod.yaml", endpoint("web", answerWeb(t, "newer")))
	r.settles(answers, "newer")
}

// allVote waits until three replicas vote, and have applied the same entries.
func (r *rig) allVote() {
	r.t.Helper()
	r.until("three replicas vote, and have the whole log", soon, func() bool {
		v, err := r.view()
		return err == nil && len(v.Replicas) == 3 &&
			!slices.ContainsFunc(v.Replicas, func(x replicaView) bool { return !x.Live || x.Role == "Nonvoter" }) &&
			!slices.ContainsFunc(r.adminAddresses(), func(admin string) bool { return appliedBy(admin) < v.Index })
	})
}

func portOf(s *httptest.Server) (port int) {
	_, _ = fmt.Sscan(s.URL[strings.LastIndex(s.URL, ":")+1:], &port)
	return port
}

// loseTwoDisks restarts two replicas with empty disks, and returns the name of the third.
func (r *rig) loseTwoDisks() (survivor string) {
	r.t.Helper()
	pids := r.pids()
	r.dev.Signal(syscall.SIGSTOP) // dev would restart them on their disks
	defer r.dev.Signal(syscall.SIGCONT)
	for n, admin := range r.adminAddresses()[1:] {
		name := fmt.Sprintf("replica-%d", n+2)
		if err := syscall.Kill(pids[name], syscall.SIGKILL); err != nil {
			r.t.Fatal(err)
		}
		r.until(name+" is dead", soon, func() bool { return !answersAt(admin) })
		if err := os.RemoveAll(filepath.Join(r.state, name, "data")); err != nil {
			r.t.Fatal(err)
		}
	}
	r.until("the survivor knows no leader", soon, func() bool {
		v, err := viewOf(r.adminAddresses()[0])
		return err == nil && v.Leader == ""
	})
	r.dev.Signal(syscall.SIGCONT)
	r.until("the empty replicas run", soon, func() bool {
		return !slices.ContainsFunc(r.adminAddresses(), func(admin string) bool { return !answersAt(admin) })
	})
	return "replica-1"
}

func answersAt(admin string) bool {
	resp, err := client.Get("http://" + admin + "/healthz")
	if err == nil {
		_ = resp.Body.Close()
	}
	return err == nil
}
