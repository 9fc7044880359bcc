// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// newProxyShow returns `fleetgate proxy show`.
func newProxyShow(a *replicaClient) *cobra.Command {
	var f listFlags
	cmd := &cobra.Command{Use: "show NAME", Short: "Show where one Envoy runs, and what it lacks or has rejected",
		Long: "Show where one Envoy runs, and each resource that it lacks or has rejected. NAME is the name or the\n" +
			"UID of its pod. The pod reports its node and its zone; it knows its zone from\n" +
			"Kubernetes 1.35 on.",
		Example: "  fleetgate proxy show web-fleetgate-6d5f7c9b8-x2x4k -n shop", Args: cobra.ExactArgs(1)}
	f.add(cmd, "json, yaml")
	f.addFilters(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		found, v, err := a.proxiesNamed(cmd.Context(), &f, args[0])
		if err != nil {
			return err
		}
		if f.format != "" {
			return errors.Join(printList(a.out, f.format, found, nil, ""), ledBy(v))
		}
		for i, p := range found.Items {
			if i > 0 {
				_, _ = fmt.Fprintln(a.out)
			}
			if err := describeProxy(p, a.now()).Write(a.out, false); err != nil {
				return err
			}
		}
		return ledBy(v)
	}
	return cmd
}

// proxiesNamed returns the proxies that have the given name and match the filters, or an error if there are none.
func (a *replicaClient) proxiesNamed(ctx context.Context, f *listFlags, name string) (list[xds.Report], api.View,
	error) {
	found, v, err := proxies().ask(ctx, a, f)
	if err != nil {
		return found, v, err
	}
	found.Items = slices.DeleteFunc(found.Items, func(p xds.Report) bool { return p.Name() != name && p.Proxy != name })
	if len(found.Items) == 0 {
		others := slices.DeleteFunc(proxies().completionSource().extract(v),
			func(other string) bool { return other == name })
		return found, v, knownName("proxy", name, others)
	}
	return found, v, nil
}

func describeProxy(p xds.Report, now time.Time) *table.Table {
	cluster, namespace, gateway := record.SplitName(p.Fleet)
	state, _ := api.ProxyState(p)
	connection := fmt.Sprintf("to %s, for %s", p.Replica, table.Age(now, p.SinceUnix))
	if !p.Connected {
		connection = fmt.Sprintf("no: it left %s %s ago", p.Replica, table.Age(now, p.SinceUnix))
	}
	t := &table.Table{Head: []string{"NAME", p.Name()}}
	for _, row := range [][]string{
		{"Gateway", fmt.Sprintf("%s/%s in cluster %s", namespace, gateway, cluster)},
		{"Pod", orUnknownPlace(p.Pod)}, {"Node", orUnknownPlace(p.Node)}, {"Zone", orUnknownPlace(p.Zone)},
		{"Identity", p.Proxy}, {"State", state}, {"Connected", connection},
		{"Acknowledged", fmt.Sprint("all up to index ", p.Acked)}, {"Format level", fmt.Sprint(max(p.Level, 1))},
		{"Envoy", orUnknownPlace(p.Envoy)},
	} {
		t.Add(row)
	}
	if p.Crashes.Valid() {
		t.Add([]string{"Crashes", fmt.Sprint(p.Crashes.Total)})
		for _, c := range slices.Backward(p.Crashes.Last) {
			t.Add([]string{"Crash", fmt.Sprintf("%s: it %s", clock(now, c.Time), api.DescribeCrash(c))})
		}
	}
	for _, r := range p.Rejected {
		t.Add([]string{"Rejected", fmt.Sprintf("%s %s: %s", r.Type, r.Name, r.Message)})
	}
	for _, w := range p.Waiting {
		t.Add([]string{"Lacks", fmt.Sprintf("%s %s of index %d: %s", w.Type, w.Name, w.Index, w.Why)})
	}
	return t
}

func orUnknownPlace(s string) string { return cmp.Or(s, "<unknown>") }
