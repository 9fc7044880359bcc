// SPDX-License-Identifier: Apache-2.0

package hosts

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostview"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/rates"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/survey"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// unusedRecords is a Publisher that has only the records of some unused hostnames.
type unusedRecords struct{ names []string }

func (p *unusedRecords) Hostnames() map[string]bool {
	out := map[string]bool{}
	for _, name := range p.names {
		out[name] = true
	}
	return out
}

func (p *unusedRecords) Describe(hostname string) hostview.DNS {
	if slices.Contains(p.names, hostname) {
		return hostview.DNS{State: hostview.Unused, Targets: []string{"192.0.2.1"}}
	}
	return hostview.DNS{State: hostview.Unmanaged}
}

func (*unusedRecords) HiddenBy(string) string                          { return "" }
func (*unusedRecords) Placements(string) map[string]hostview.Placement { return nil }
func (*unusedRecords) WhyNotConsidered(_, _ string) (_, _ string)      { return "NotAllowed", "" }

func (p *unusedRecords) Prune(confirmed []string) ([]string, error) {
	names := p.names
	if slices.Equal(confirmed, names) {
		p.names = nil
	}
	return names, nil
}

// route returns an HTTPRoute that sends a path of a hostname to a Service.
func route(name, hostname, path, service string) string {
	return fmt.Sprintf("\n---\n{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: %s, "+
		"namespace: default}, spec: {parentRefs: [{name: gw}], hostnames: [%q], rules: [{matches: [{path: {value: %s}}], "+
		"backendRefs: [{name: %s, port: 80}]}]}}\n", name, hostname, path, service)
}

// inspect returns an Inspector of clusters that have a Gateway, a route without hostnames, and the given manifests.
func inspect(t testing.TB, manifests map[string]string) Inspector {
	state := assemble.New(assemble.Config{ControllerNames: []string{replicatest.Controller}})
	s := &survey.Survey{Source: survey.Source{State: func() *assemble.State { return state }, Log: slog.Default(),
		View: func(context.Context, api.Query) (api.View, error) {
			return api.View{Clusters: []api.MemberCluster{{Name: "b", Drain: &api.ClusterDrain{Percent: 30}}}}, nil
		}}}
	for cluster, text := range manifests {
		var changes []assemble.Change
		for k, p := range replicatest.Compile(t, translate.Config{Cluster: cluster, Version: record.Hash},
			replicatest.GatewayWith("80")+replicatest.OneBackend+text) {
			changes = append(changes, assemble.Change{Key: k, Cur: &assemble.Content{Content: p.Content(), Index: 1}})
		}
		s.Observe(state.Apply(changes))
	}
	return Inspector{Survey: s, DNS: &unusedRecords{[]string{"old.example.com"}},
		Rates: func(_ context.Context, all []rates.HostParts) []hostview.Rates {
			return make([]hostview.Rates, len(all))
		}}
}

const shop = "shop.example.com"

var threeClusters = map[string]string{
	"a": route("shop", shop, "/", "web") + route("api", shop, "/api", "web") + route("any", "*.example.com", "/", "web"),
	"b": route("shop", shop, "/", "missing"),
	"c": route("preview", shop, "/preview", "web") + route("docs", "docs.example.org", "/", "web"),
}

func TestShowNamesWhatDiffers(t *testing.T) {
	d, err := inspect(t, threeClusters).show(t.Context(), hostview.Query{Name: shop})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, g := range d.Gateways {
		got = append(got, fmt.Sprint(g.Cluster, " ", g.Drained, g.Matches, " ", g.Reason))
	}
	for _, m := range d.Differences {
		line := fmt.Sprint(m.Match, m.WorksAt)
		for _, gap := range m.Gaps {
			line += fmt.Sprint(" ", gap.Reason, gap.Gateways)
		}
		got = append(got, strings.ReplaceAll(line, "/default/gw", ""))
	}
	want := []string{"b 30 {0 1} Unmanaged", "a 0 {2 2} Unmanaged", "c 0 {1 1} Unmanaged",
		"/ on port 80[a] BackendNotFound[b] NoRoute[c]", "/api on port 80[a] BackendNotFound[b] NoRoute[c]",
		"/preview on port 80[c] BroaderMatch[a] BackendNotFound[b]"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	if len(d.Routes) != 4 || d.Routes[0].Cluster != "b" || d.Routes[0].Finding == nil {
		t.Errorf("the routes are %+v, want the broken one first", d.Routes)
	}
}

func TestShowLeadsToWhatServesAName(t *testing.T) {
	i := inspect(t, threeClusters)
	for name, want := range map[string]string{"a.b.example.com": "*.example.com 1", "*.example.com": "*.example.com 1",
		"example.com": "* 3", "*": "* 3", "old.example.com": "old.example.com 0"} {
		d, err := i.show(t.Context(), hostview.Query{Name: name})
		if got := fmt.Sprint(d.Hostname, " ", len(d.Gateways)); got != want || !d.Found || err != nil {
			t.Errorf("%s leads to %s (%v), want %s", name, got, err, want)
		}
	}
	if d, err := inspect(t, nil).show(t.Context(), hostview.Query{Name: shop}); d.Found || err != nil {
		t.Errorf("without routes, the answer is %+v, %v", d, err)
	}
}

func TestPagesHaveEachHostnameOnce(t *testing.T) {
	i := inspect(t, threeClusters)
	for parameters, want := range map[string]string{
		"limit=2": "*[a b c] *.example.com[a] | docs.example.org[c] old.example.com[] | " +
			"shop.example.com[a b c] | ",
		"q=.COM&cluster=b": "shop.example.com[a b c] | ", "problems=true&limit=1": "old.example.com[] | ",
	} {
		q, err := hostview.ParseListQuery(parameters)
		got := ""
		for more := true; more && err == nil; more = q.Continue != "" {
			var page hostview.Page
			page, err = i.list(t.Context(), q)
			for _, h := range page.Items {
				got += fmt.Sprint(h.Hostname, h.Clusters, " ")
			}
			got, q.Continue = got+"| ", page.Continue
		}
		if got != want || err != nil {
			t.Errorf("%s: got %s (%v), want %s", parameters, got, err, want)
		}
	}
}

func TestPruneDeletesOnlyWhatWasConfirmed(t *testing.T) {
	records := &unusedRecords{[]string{"a.example", "b.example"}}
	i := Inspector{DNS: records}
	unused, err := i.prune(group.WithDryRun(t.Context(), true), hostview.Prune{})
	if err != nil || len(unused.Hostnames) != 2 || len(records.names) != 2 {
		t.Fatalf("a dry run names %v (%v), and leaves %v", unused, err, records.names)
	}
	_, err = i.prune(t.Context(), hostview.Prune{Hostnames: unused.Hostnames[:1]})
	if err == nil || records.names == nil {
		t.Fatalf("with one of two hostnames confirmed, the error is %v, and %v are left", err, records.names)
	}
	if got, err := i.prune(t.Context(), unused); err != nil || len(got.Hostnames) != 2 || records.names != nil {
		t.Errorf("it prunes %v (%v), and leaves %v", got, err, records.names)
	}
}

// BenchmarkHostnames measures a page and a hostname among 10,000 hostnames in 30 clusters, with and without the scan
// that follows a change of a route. Each route has ten of the hostnames.
func BenchmarkHostnames(b *testing.B) {
	var routes strings.Builder
	for n := range 1000 {
		var names []string
		for m := range 10 {
			names = append(names, fmt.Sprintf("h%d-%d.example.com", n, m))
		}
		routes.WriteString(strings.Replace(route(fmt.Sprint("r", n), "NAMES", "/", "web"), `"NAMES"`,
			strings.Join(names, ", "), 1))
	}
	manifests := map[string]string{}
	for n := range 30 {
		manifests[fmt.Sprint("c", n)] = routes.String()
	}
	i := inspect(b, manifests)
	for range 40 { // Each call examines one batch of the records.
		i.Survey.RoutesCovering(shop)
	}
	changed := assemble.Delta{Status: i.Survey.RoutesCovering("")[""][:1]}
	for name, delta := range map[string]assemble.Delta{"at rest": {}, "after a change": changed} {
		b.Run("list "+name, func(b *testing.B) {
			for b.Loop() {
				i.Survey.Observe(delta)
				_, _ = i.list(b.Context(), hostview.ListQuery{Limit: hostview.MaxPageSize})
			}
		})
		b.Run("show "+name, func(b *testing.B) {
			for b.Loop() {
				i.Survey.Observe(delta)
				_, _ = i.show(b.Context(), hostview.Query{Name: "h1-1.example.com"})
			}
		})
	}
}
