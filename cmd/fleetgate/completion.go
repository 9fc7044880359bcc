// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cmd/api"
)

// completionPatience is how long a shell waits for names.
const completionPatience = 3 * time.Second

// plainName matches the names that are safe to hand to a shell. A proxy chooses its own name.
var plainName = regexp.MustCompile(`^[\w.:/@-]+$`)

// namesIn says which objects a completion needs, and returns their names.
type namesIn struct {
	only api.Objects
	of   func(api.View) []string
}

func (l listing[T]) names() namesIn {
	return namesIn{l.only, func(v api.View) (names []string) {
		for _, item := range l.of(v) {
			names = append(names, l.name(item))
		}
		return names
	}}
}

// bare returns the names without their kinds.
func (n namesIn) bare() namesIn {
	return namesIn{n.only, func(v api.View) (names []string) {
		for _, name := range n.of(v) {
			names = append(names, name[strings.Index(name, "/")+1:])
		}
		return names
	}}
}

func objectNames(v api.View) []string {
	v.Policies = slices.DeleteFunc(slices.Clone(v.Policies), func(p api.Policy) bool {
		return waitKinds[strings.ToLower(p.Kind)] == ""
	})
	return slices.Concat(gateways().names().of(v), listenerSets().names().of(v), routes().names().of(v),
		policies().names().of(v))
}

func namespaceNames(v api.View) (names []string) {
	for _, c := range v.Clusters {
		names = append(names, c.Namespaces...)
	}
	return names
}

// argumentNames returns what each argument of a command is the name of. cluster upgrade takes any number.
func argumentNames(command string, given int) (namesIn, bool) {
	var all []namesIn
	switch command {
	case "wait", "history", "drift":
		all = []namesIn{{api.AllObjects, objectNames}}
	case "rollback":
		all = []namesIn{routes().names()}
	case "route show":
		all = []namesIn{routes().names().bare()}
	case "gateway show", "gateway bootstrap":
		all = []namesIn{gateways().names().bare()}
	case "proxy show", "proxy config":
		all = []namesIn{proxies().names()}
	case "replica drain", "replica transfer":
		all = []namesIn{replicas().names()}
	case "shard move":
		all = []namesIn{shards().names(), replicas().names()}
	case "cluster show", "cluster check", "cluster pause", "cluster resume", "cluster rotate", "cluster remove",
		"cluster drain", "cluster edge", "cluster voter":
		all = []namesIn{memberClusters().names()}
	case "cluster upgrade":
		return memberClusters().names(), true
	}
	if given >= len(all) {
		return namesIn{}, false
	}
	return all[given], true
}

// addCompletions lets shells complete the arguments and flags that name something which the replicas know.
func addCompletions(root *cobra.Command, a *replicaClient) {
	contexts := func(_ *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return offer(registration.ContextNames(a.person.Kubeconfig), typed)
	}
	flags := map[string]namesIn{"cluster": memberClusters().names(), "gateway": gateways().names().bare(),
		"namespace": {api.NoObjects, namespaceNames}, "replica": replicas().names()}
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		command := strings.TrimPrefix(cmd.CommandPath(), root.CommandPath()+" ")
		if _, ok := argumentNames(command, 0); ok {
			cmd.ValidArgsFunction = a.completeArgument(command)
		} else if command == "cluster add" {
			cmd.ValidArgsFunction = contexts
		}
		for flag, names := range flags {
			if cmd.Flags().Lookup(flag) != nil && !slices.Contains(asksNoReplica, command) {
				_ = cmd.RegisterFlagCompletionFunc(flag, a.complete(names)) // fails if the flag has its own
			}
		}
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(root)
	_ = root.RegisterFlagCompletionFunc("context", contexts)
}

// asksNoReplica lists the commands whose --cluster, --namespace and --gateway name nothing that replicas know.
var asksNoReplica = []string{"serve", "recover", "replica remove", "proxy run", "translate", "convert"}

func (a *replicaClient) completeArgument(command string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		names, ok := argumentNames(command, len(args))
		if !ok {
			return offer(nil, typed)
		}
		return a.complete(names)(cmd, args, typed)
	}
}

// complete offers the names that pass the filters on the command line, and none if no replica answers.
func (a *replicaClient) complete(names namesIn) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), completionPatience)
		defer cancel()
		a.findsNamespace = !cmd.Flags().Changed("system-namespace")
		q := api.Query{Only: names.only}
		q.Cluster, _ = cmd.Flags().GetString("cluster") // stays empty without the flag
		q.Namespace, _ = cmd.Flags().GetString("namespace")
		v, _ := a.view(ctx, q)
		return offer(names.of(v), typed)
	}
}

func offer(names []string, typed string) ([]string, cobra.ShellCompDirective) {
	names = slices.DeleteFunc(names, func(name string) bool {
		return !strings.HasPrefix(name, typed) || !plainName.MatchString(name)
	})
	slices.Sort(names)
	return slices.Compact(names), cobra.ShellCompDirectiveNoFileComp
}
