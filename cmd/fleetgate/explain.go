package main

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
	"github.com/fleetgate/fleetgate/cmd/table"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// newExplainCommand returns `fleetgate explain`.
func newExplainCommand(a *replicaClient) *cobra.Command {
	var f listFlags
	var q api.ExplainQuery
	cmd := &cobra.Command{
		Use:   "explain URL",
		Short: "Show which route answers a request, and why",
		Long: "Show which route answers a request, and how, in every Gateway that has one for it. If none has, it shows\n" +
			"what the Gateways with that port do instead. The most specific hostname wins, and then the most specific\n" +
			"match. -o wide also shows the routes that match, but come later. A second table shows the policies that\n" +
			"apply, from the Gateway to the backend.\n\n" +
			"The scheme of the URL is http, https, tls, tcp or udp, and its port is that of the listener. Its host is\n" +
			"the server name for TLS, and the header Host unless -H sets another. No request is sent. On Kubernetes,\n" +
			"your user needs the ClusterRole fleetgate-inspect.",
		Example: "  fleetgate explain https://shop.example.com/api/cart\n" +
			"  fleetgate explain http://localhost:8080/ -X POST -H 'x-beta: 1' -o wide\n" +
			"  fleetgate explain tcp://db.example.com:5432 --gateway shop/web",
		Args: cobra.ExactArgs(1),
	}
	f.add(cmd, "json, yaml, wide")
	f.addFilters(cmd)
	fs := cmd.Flags()
	fs.StringVar(&q.Gateway, "gateway", "", "only this Gateway, as NAME or NAMESPACE/NAME (default: all)")
	fs.StringVarP(&q.Method, "request", "X", "GET", "method of the request")
	fs.StringArrayVarP(&q.Header, "header", "H", nil, "header of the request, as NAME: VALUE; can be repeated")
	fs.StringVar(&q.From, "from", "", "IP address that the connection comes from (default: one that is not trusted)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := completeExplainQuery(&q, &f, args[0]); err != nil {
			return usageError{err}
		}
		return a.explainRequest(cmd.Context(), q, &f)
	}
	return cmd
}

// completeExplainQuery adds the URL and the filters to a query.
func completeExplainQuery(q *api.ExplainQuery, f *listFlags, address string) (err error) {
	if namespace, name, ok := strings.Cut(q.Gateway, "/"); ok {
		if namespace == "" || name == "" || f.namespace != "" && f.namespace != namespace {
			return fmt.Errorf("--gateway %s: want NAME, or NAMESPACE/NAME without another namespace in -n", q.Gateway)
		}
		f.namespace, q.Gateway = namespace, name
	}
	q.Cluster, q.Namespace = f.cluster, f.namespace
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	if q.URL, err = url.Parse(address); err != nil {
		return err
	}
	return q.Check()
}

func (a *replicaClient) explainRequest(ctx context.Context, q api.ExplainQuery, f *listFlags) error {
	found, v, err := readList[api.Explanation](ctx, a, f, "ExplanationList", "/v1/explain?"+q.Encode())
	if err == nil && len(found.Items) == 0 && q.Gateway != "" {
		err = a.knownGateway(ctx, q)
	}
	if err != nil {
		return err
	}
	a.warnUnread(v, f.cluster)
	for i := range found.Items {
		a.qualify(&found.Items[i], v)
	}
	s := scope{clusters: f.cluster == "" && len(v.Clusters) > 1 || f.format == "wide"}
	if !isData(f.format) {
		a.printFailures(found.Items, s)
	}
	err = printList(a.out, f.format, found, explanationTable(found.Items, s), "No Gateway has a listener on that port.")
	if policies := appliedTable(found.Items, s); err == nil && policies.Len() > 0 && !isData(f.format) {
		_, _ = fmt.Fprintln(a.out)
		return policies.Write(a.out, false)
	}
	return err
}

// printFailures prints why clients never get the answers that follow, each cause once.
func (a *replicaClient) printFailures(items []api.Explanation, s scope) {
	var lines []string
	for _, e := range items {
		if e.Failure == nil {
			continue
		}
		line := e.Failure.String()
		if s.clusters {
			line = "cluster " + e.Cluster + ": " + line
		}
		if line = "requests fail: " + escape.Line(line) + "\n"; !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	if lines != nil {
		_, _ = fmt.Fprintln(a.out, strings.Join(lines, ""))
	}
}

// knownGateway returns an error if the Gateway of a query does not exist.
func (a *replicaClient) knownGateway(ctx context.Context, q api.ExplainQuery) error {
	v, err := a.view(ctx, api.Query{Only: api.Gateways, Cluster: q.Cluster})
	if err != nil {
		return err
	}
	var known []string
	for _, g := range v.Gateways {
		if q.Namespace != "" {
			g.Name = g.Namespace + "/" + g.Name
		}
		known = append(known, g.Name)
	}
	slices.Sort(known)
	if err := knownName("Gateway", strings.TrimPrefix(q.Namespace+"/"+q.Gateway, "/"), slices.Compact(known)); err != nil {
		return a.whyNoGateway(ctx, api.Query{Cluster: q.Cluster, Namespace: q.Namespace, Name: q.Gateway}, err)
	}
	return nil
}

// qualify finds the proxies that an explanation may not hold for, and prints them and its notes.
func (a *replicaClient) qualify(e *api.Explanation, v api.View) {
	name, all := "Gateway "+e.Namespace+"/"+e.Gateway, 0
	if len(v.Clusters) > 1 {
		name += " of cluster " + e.Cluster
	}
	for _, p := range v.Proxies {
		if p.Fleet != record.FleetName(e.Cluster, e.Namespace, e.Gateway) {
			continue
		}
		all++
		if state, _ := api.ProxyState(p); state != "Current" || p.Acked < e.Index {
			e.Behind = append(e.Behind, p.Name())
		}
	}
	switch {
	case all == 0:
		a.notice("no proxy of %s is connected", name)
	case len(e.Behind) > 0:
		a.notice("%d of %d proxies of %s may answer otherwise, because they are behind or not connected: %s",
			len(e.Behind), all, name, strings.Join(e.Behind[:min(len(e.Behind), 10)], ", "))
	}
	for _, note := range e.Notes {
		a.notice("%s: %s", name, note)
	}
}

func explanationTable(items []api.Explanation, s scope) *table.Table {
	t := &table.Table{Head: s.head("GATEWAY", "HOSTNAME", "ROUTE", "ANSWER"), WideHead: []string{"ALSO MATCHES"}}
	for _, e := range items {
		if e.Failure != nil {
			e.Answer = "Failed:" + e.Failure.Reason + "; otherwise " + e.Answer
		}
		t.Add(s.row(e.Cluster, "", e.Namespace+"/"+e.Gateway, orNone(e.Hostname), orNone(e.Route), e.Answer),
			orNone(strings.Join(e.Others, "; ")))
	}
	return t
}

// appliedTable has a line for each setting of the policies that apply to a request.
func appliedTable(items []api.Explanation, s scope) *table.Table {
	t := &table.Table{Head: s.head("GATEWAY", "POLICY", "TARGET", "SETTING", "VALUE")}
	for _, e := range items {
		for _, p := range e.Policies {
			for _, setting := range settingsToShow(p) {
				t.Add(s.row(e.Cluster, "", e.Namespace+"/"+e.Gateway, p.String(), p.Target, setting.Field,
					setting.Value))
			}
		}
	}
	return t
}

// settingsToShow returns at least one setting of a policy. The values say whether they count.
func settingsToShow(p explain.Policy) []explain.Setting {
	out := slices.Clone(p.Settings)
	if p.Problem != "" || len(out) == 0 {
		out = []explain.Setting{{Field: orNone(""), Value: cmp.Or(p.Problem, orNone(""))}}
	}
	for i, s := range out {
		if by := cmp.Or(p.ReplacedBy, s.OverriddenBy); by != "" {
			out[i].Value += " (overridden by " + by + ")"
		}
	}
	return out
}
