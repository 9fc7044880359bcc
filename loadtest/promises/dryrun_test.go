package promises

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// ask sends a request to the admin port, with a body unless that is "".
func (s *serving) ask(page, body string) (status int, answer string) {
	s.t.Helper()
	url := "http://" + s.flags["admin-listen"] + page
	send := func() (*http.Response, error) { return patient.Post(url, "application/json", strings.NewReader(body)) }
	if body == "" {
		send = func() (*http.Response, error) { return patient.Get(url) }
	}
	resp, err := send()
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

func (s *serving) read(page string, into any) {
	s.t.Helper()
	if status, text := s.ask(page, ""); status != http.StatusOK || json.Unmarshal([]byte(text), into) != nil {
		s.t.Fatalf("%s: %d %s", page, status, text)
	}
}

// operated returns all that operators can change, and nothing that changes by itself.
func (s *serving) operated() string {
	type cluster struct {
		Paused       bool
		Registration any
		Drain        any
		Labels       map[string]string
	}
	var view struct {
		Leader   string
		Format   struct{ Level int }
		Replicas []struct{ Drained bool }
		Shards   []struct{ Placed string }
		Gateways []struct{ Proxies int }
		Clusters []cluster
	}
	var levels, keys any
	var actions, routes []struct{ Index uint64 }
	s.read("/v1/view", &view)
	s.read("/v1/log-level", &levels)
	s.read("/v1/keys", &keys)
	s.read("/v1/history?actions=true", &actions)
	s.read("/v1/history?kind=HTTPRoute", &routes)
	view.Shards = slices.DeleteFunc(view.Shards, func(s struct{ Placed string }) bool { return s.Placed == "" })
	view.Clusters = slices.DeleteFunc(view.Clusters, func(c cluster) bool { return !c.Paused && c.Registration == nil })
	text, _ := json.Marshal([]any{view, levels, keys, actions, routes})
	return string(text)
}

// actions returns the paths of the admin API that change something.
func (s *serving) actions() (paths []string) {
	var description struct {
		Paths map[string]struct {
			Post struct{ Parameters []struct{ Name string } }
		}
	}
	s.read("/v1/openapi.json", &description)
	for path, item := range description.Paths {
		if slices.Contains(item.Post.Parameters, struct{ Name string }{"dryRun"}) {
			paths = append(paths, path)
		}
	}
	return paths
}

// TestDryRunsChangeNothing tries each action of the admin API in each way, and then carries it out. The dry runs must
// change nothing, and fail only if the action does.
func TestDryRunsChangeNothing(t *testing.T) {
	long(t)
	east, s, home := apiserver.Start(t), newServing(t), t.TempDir()
	personWith(t, map[string]*apiserver.Server{"east": east})
	gateway := strings.ReplaceAll(base, "PORT", "8080") + "---\n"
	saveIn(t, home, "all.yaml", gateway+route("default", "r", "/first"))
	s.flags["cluster"] = "name=home,dir=" + home + ",status-dir=" + home + "-status"
	s.begin()
	s.up()
	s.does("is a member cluster", "cluster", "add", "admin@east", "--yes", "--namespaces", "default")
	s.says(`"name": "r"`, "history", "httproute/r", "-o", "json")
	saveIn(t, home, "all.yaml", gateway+route("default", "r", "/second"))
	s.says("/second", "history", "httproute/r", "-o", "json")
	var v api.View
	s.read("/v1/view", &v)
	self, untried := v.Leader, s.actions()
	for _, c := range []struct {
		path, fields string
		fails        bool // because a lone replica outside of Kubernetes has nothing to do it with
	}{
		{"/v1/log-level", `"level": "debug"`, false},
		{"/v1/rollback", `"cluster": "home", "namespace": "default", "kind": "HTTPRoute", "name": "r"`, false},
		{"/v1/rollback", `"cluster": "home", "namespace": "default", "kind": "HTTPRoute", "name": "r", "undo": true`,
			false},
		{"/v1/shards/place", fmt.Sprintf(`"shard": %d, "replica": %q`, v.Shards[0].ID, self), false},
		{"/v1/replicas/transfer", fmt.Sprintf(`"replica": %q`, self), false},
		{"/v1/upgrade/finish", `"force": true`, false},
		{"/v1/fleets", `"name": "home/default/gw", "proxies": ["p"]`, false},
		{"/v1/backup", `"stale": true`, false},
		{"/v1/clusters/rotate", `"cluster": "east"`, false},
		{"/v1/clusters/register", fmt.Sprintf(`"cluster": "east", "xds": "192.0.2.1:1", "kubeconfig": %q`,
			east.Kubeconfig(apiserver.AdminToken)), false},
		{"/v1/clusters/pause", `"cluster": "east"`, false},
		{"/v1/clusters/drain", `"cluster": "east", "percent": 50`, false},
		{"/v1/clusters/label", `"cluster": "east", "set": {"env": "prod"}`, false},
		{"/v1/clusters/resume", `"cluster": "east"`, false},
		{"/v1/clusters/edge", `"cluster": "east", "workload": {"storageClass": "fast"}`, false},
		{"/v1/clusters/voter", `"cluster": "east", "remove": true`, false},
		{"/v1/clusters/remove", `"cluster": "east"`, false},
		{"/v1/replicas/drain", fmt.Sprintf(`"replica": %q, "drained": true`, self), false},
		{"/v1/deletions/release", `"cluster": "home", "ids": ["none"]`, true},
		{"/v1/keys/rotate", `"name": "seal", "fingerprint": "f"`, true},
		{"/v1/hosts/prune", `"hostnames": []`, true},
		{"/v1/restore", "", true},
	} {
		untried = slices.DeleteFunc(untried, func(path string) bool { return path == c.path })
		before := s.tryAndAct(c.path, c.fields, c.fails)
		if !c.fails {
			east.WaitFor("the effect of "+c.path, func() bool { return s.operated() != before })
		}
		if c.path == "/v1/clusters/register" { // it names no scope
			s.does("default", "cluster", "show", "east", "-o", "jsonpath={.registration.scope.namespaces}")
		}
	}
	if len(untried) > 0 {
		t.Errorf("give these actions a row: %q", untried)
	}
}

// tryAndAct returns what operated returned before the action.
func (s *serving) tryAndAct(path, fields string, fails bool) string {
	before, body := s.operated(), "{"+fields+"}"
	for _, try := range [][2]string{{api.DryRunPath(path), body}, {path + "?dryRun=All", body},
		{path, `{"dryRun": true, ` + fields + "}"}, {path, body}} {
		if after := s.operated(); after != before {
			s.t.Fatalf("a dry run of %s has changed\n%s\nto\n%s", path, before, after)
		}
		want := []int{http.StatusOK, http.StatusNoContent}
		if fails {
			want = []int{http.StatusConflict}
		}
		if status, text := s.ask(try[0], try[1]); !slices.Contains(want, status) {
			s.t.Fatalf("%s: %d %.500s", try[0], status, text)
		}
	}
	return before
}
