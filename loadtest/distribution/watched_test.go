package distribution

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/rest"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
	"github.com/fleetgate/fleetgate/loadtest/local"
)

// watched is a real API server that several member clusters share, each through a proxy that counts its watches.
type watched struct {
	*apiserver.Server
	t        *testing.T
	clusters []any // as in the configuration of a replica
	watches  []*atomic.Int64
	tenants  int
	settings map[string]any // further ones of the replicas
	changes  int
	rule     string // further fields of the next change
	churned  atomic.Int64
}

func newWatched(t *testing.T, clusters, tenants int) *watched {
	w := &watched{Server: apiserver.Start(t), t: t, tenants: tenants}
	w.InstallCRDs()
	class, gateway, _ := strings.Cut(gateway(""), "---\n")
	w.Apply(apiserver.GatewayPath("", "gatewayclasses", "envoy"), class)
	w.Apply(apiserver.GatewayPath("default", "gateways", "gw"), gateway)
	w.each(tenants, func(i int) error {
		name := fmt.Sprint("tenant-", i)
		return w.create(name, "apiVersion: v1\nkind: Namespace\nmetadata: {name: "+name+"}\n"+
			strings.Replace(route(name, name, ""), "127.0.0.1", "10.0.0.1", 1))
	})
	for i := range clusters {
		config, open := w.Config(apiserver.AdminToken), new(atomic.Int64)
		if clusters > 1 {
			p := w.Proxy(t, i)
			p.Set(func(to http.ResponseWriter, r *http.Request, next http.Handler) {
				if apiserver.IsWatch(r) {
					open.Add(1)
					defer open.Add(-1)
				}
				next.ServeHTTP(to, r)
			})
			config = p.Config
		}
		w.watches, w.clusters = append(w.watches, open), append(w.clusters, w.cluster(i, config))
	}
	return w
}

// cluster returns the settings with which replicas read a member cluster.
func (w *watched) cluster(i int, config *rest.Config) any {
	file := filepath.Join(w.t.TempDir(), "kubeconfig")
	if err := os.WriteFile(file, []byte(apiserver.Kubeconfig(config)), 0o600); err != nil {
		w.t.Fatal(err)
	}
	return map[string]any{"name": local.ClusterName(i), "kubeconfig": file, "read-only": true}
}

func (w *watched) each(n int, do func(int) error) {
	w.t.Helper()
	var all errgroup.Group
	all.SetLimit(8)
	for i := range n {
		all.Go(func() error { return do(i) })
	}
	if err := all.Wait(); err != nil {
		w.t.Fatal(err)
	}
}

// create creates the objects of a manifest.
func (w *watched) create(namespace, manifest string) error {
	for text := range strings.SplitSeq(manifest, "---\n") {
		for kind, path := range map[string]string{"Namespace": "/api/v1/namespaces",
			"Service": "/api/v1/namespaces/" + namespace + "/services", "EndpointSlice": slicesIn(namespace),
			"HTTPRoute": apiserver.GatewayPath(namespace, "httproutes")} {
			if strings.Contains(text, "\nkind: "+kind+"\n") {
				if err := w.Do("POST", path, "application/yaml", text, nil); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func slicesIn(namespace string) string {
	return "/apis/discovery.k8s.io/v1/namespaces/" + namespace + "/endpointslices"
}

// start runs replicas of a program, "" = this commit's. Three of them vote.
func (w *watched) start(program string, replicas int) *local.Group {
	w.t.Helper()
	var err error
	if program == "" {
		program, err = findProgram()
	}
	if err != nil {
		w.t.Fatal(err)
	}
	settings := map[string]any{"cluster": w.clusters}
	maps.Copy(settings, w.settings)
	if replicas > 3 {
		settings["voters"] = 4 // The names begin with replica-1.
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), apiserver.Patience)
	defer cancel()
	g, err := local.Start(ctx, local.Config{Program: program, Replicas: replicas, State: w.t.TempDir(),
		Settings: settings})
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() {
		for i := 0; w.t.Failed() && i < len(g.Replicas); i++ {
			log, _ := os.ReadFile(g.Replicas[i].Log())
			w.t.Logf("%s: %s", g.Replicas[i].Name, log[max(0, len(log)-3000):])
		}
		_ = g.Stop()
	})
	w.change(g)
	return g
}

// view waits for a view of the leader that meets a condition.
func (w *watched) view(g *local.Group, what string, q api.Query, ok func(api.View) bool) (v api.View) {
	w.t.Helper()
	c := &client.Client{}
	for _, r := range running(g) {
		c.Servers = append(c.Servers, r.Admin)
	}
	w.WaitFor(what, func() bool {
		var err error
		v, err = c.View(w.t.Context(), q)
		return err == nil && v.Knowledge.IsLeader && ok(v)
	})
	return v
}

func running(g *local.Group) []*local.Replica {
	return slices.DeleteFunc(slices.Clone(g.Replicas), func(r *local.Replica) bool {
		select {
		case <-r.Ended():
			return true
		default:
			return false
		}
	})
}

// write gives a route another hostname.
func (w *watched) write() (host string) {
	w.t.Helper()
	w.changes++
	host = fmt.Sprintf("change-%d.example", w.changes)
	err := w.Do("PATCH", apiserver.GatewayPath("tenant-0", "httproutes", "tenant-0"), "application/merge-patch+json",
		`{"spec": {"hostnames": ["`+host+`"]`+w.rule+`}}`, nil)
	if err != nil {
		w.t.Fatal(err)
	}
	return host
}

// change changes a route, and returns the time until it is committed for all clusters.
func (w *watched) change(g *local.Group) time.Duration {
	w.t.Helper()
	began, host := time.Now(), w.write()
	w.view(g, "the change", api.Query{Only: api.Routes, Namespace: "tenant-0"}, func(v api.View) bool {
		return len(v.Routes) == len(w.clusters) &&
			!slices.ContainsFunc(v.Routes, func(r api.Route) bool { return !slices.Contains(r.Hostnames, host) })
	})
	return time.Since(began)
}

// page reads a page of a replica's admin port.
func (w *watched) page(r *local.Replica, path string) string {
	w.t.Helper()
	resp, err := http.Get("http://" + r.Admin + path)
	if err != nil {
		w.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, _ := io.ReadAll(resp.Body)
	return string(text)
}

const objectsMetric, eventsMetric = `fleetgate_member_cluster_objects\{.*\}`, "fleetgate_member_cluster_events_total"

// numbers returns those that follow a pattern at the beginnings of lines.
func numbers(text, pattern string) (out []float64) {
	for _, m := range regexp.MustCompile(`(?m)^`+pattern+` ([0-9.e+]+)$`).FindAllStringSubmatch(text, -1) {
		n, _ := strconv.ParseFloat(m[1], 64)
		out = append(out, n)
	}
	return out
}

func sum(all []float64) (total float64) {
	for _, n := range all {
		total += n
	}
	return total
}

// settle waits until each cluster has its readers, and no shard moves. It returns the leader's view.
func (w *watched) settle(g *local.Group) api.View {
	w.t.Helper()
	return w.view(g, "the readers of each cluster", api.Query{Only: api.Gateways}, isSettled(g))
}

func isSettled(g *local.Group) func(api.View) bool {
	readers := 3
	if len(g.Replicas) > 3 {
		readers = 2
	}
	return func(v api.View) bool {
		owners := map[string]string{}
		for _, s := range v.Shards {
			if len(g.Replicas) > 3 && owners[s.Cluster] != "" && owners[s.Cluster] != s.Owner || s.Next != "" {
				return false
			}
			owners[s.Cluster] = s.Owner
		}
		unsettled := func(r api.Replica) bool {
			return !r.Live || r.NoVote != (r.Role == "Nonvoter") || r.NoVote != (r.Pod() > "replica-3")
		}
		return len(v.Replicas) == len(g.Replicas) && !slices.ContainsFunc(v.Replicas, unsettled) &&
			!slices.ContainsFunc(v.Clusters, func(c api.MemberCluster) bool {
				return len(c.Readers()) != readers || !c.Synced || len(c.MissingOn) > 0
			})
	}
}
