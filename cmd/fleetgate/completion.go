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

// completionTimeout is how long shell completion waits for the replicas.
const completionTimeout = 3 * time.Second

// shellSafeName matches the names that are safe to pass to a shell. Names are untrusted, because a proxy chooses its
// own name.
var shellSafeName = regexp.MustCompile(`^[\w.:/@-]+$`)

// completionSource specifies which objects shell completion must fetch, and how to extract their names.
type completionSource struct {
	objectsToFetch api.Objects
	extract        func(api.View) []string
}

func (l listing[T]) completionSource() completionSource {
	return completionSource{l.only, func(v api.View) (names []string) {
		for _, item := range l.of(v) {
			names = append(names, l.name(item))
		}
		return names
	}}
}

// withoutKindPrefix returns a source that strips the KIND/ prefix from each name.
func (n completionSource) withoutKindPrefix() completionSource {
	return completionSource{n.objectsToFetch, func(v api.View) (names []string) {
		for _, name := range n.extract(v) {
			names = append(names, name[strings.Index(name, "/")+1:])
		}
		return names
	}}
}

func objectNames(v api.View) []string {
	v.Policies = slices.DeleteFunc(slices.Clone(v.Policies), func(p api.Policy) bool {
		return waitKinds[strings.ToLower(p.Kind)] == ""
	})
	return slices.Concat(gateways().completionSource().extract(v), listenerSets().completionSource().extract(v),
		routes().completionSource().extract(v),
		policies().completionSource().extract(v))
}

func namespaceNames(v api.View) (names []string) {
	for _, c := range v.Clusters {
		names = append(names, c.Namespaces...)
	}
	return names
}

// nameSourceForArgument returns the source of names for a command's next argument, or false if there is nothing to
// complete. typedArgs is the number of arguments typed so far.
func nameSourceForArgument(command string, typedArgs int) (completionSource, bool) {
	var all []completionSource
	switch command {
	case "wait", "history", "drift":
		all = []completionSource{{api.AllObjects, objectNames}}
	case "rollback":
		all = []completionSource{routes().completionSource()}
	case "route show":
		all = []completionSource{routes().completionSource().withoutKindPrefix()}
	case "policy show":
		all = []completionSource{policies().completionSource().withoutKindPrefix()}
	case "gateway show", "gateway bootstrap":
		all = []completionSource{gateways().completionSource().withoutKindPrefix()}
	case "proxy show", "proxy config":
		all = []completionSource{proxies().completionSource()}
	case "replica drain", "replica transfer":
		all = []completionSource{replicas().completionSource()}
	case "shard move":
		all = []completionSource{shards().completionSource(), replicas().completionSource()}
	case "cluster show", "cluster check", "cluster pause", "cluster resume", "cluster rotate", "cluster remove",
		"cluster drain", "cluster edge", "cluster voter":
		all = []completionSource{memberClusters().completionSource()}
	case "cluster upgrade":
		return memberClusters().completionSource(), true
	}
	if typedArgs >= len(all) {
		return completionSource{}, false
	}
	return all[typedArgs], true
}

// addCompletions registers shell completion for the arguments and flags that name objects known to the replicas.
func addCompletions(root *cobra.Command, a *replicaClient) {
	contexts := func(_ *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return matchingCompletions(registration.ContextNames(a.person.Kubeconfig), typed)
	}
	flags := map[string]completionSource{"cluster": memberClusters().completionSource(),
		"gateway":   gateways().completionSource().withoutKindPrefix(),
		"namespace": {api.NoObjects, namespaceNames}, "replica": replicas().completionSource()}
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		command := strings.TrimPrefix(cmd.CommandPath(), root.CommandPath()+" ")
		if _, ok := nameSourceForArgument(command, 0); ok {
			cmd.ValidArgsFunction = a.completeArgument(command)
		} else if command == "cluster add" {
			cmd.ValidArgsFunction = contexts
		}
		for flag, names := range flags {
			if cmd.Flags().Lookup(flag) != nil && !slices.Contains(commandsWithoutFlagCompletion, command) {
				// Registration fails if the flag already has a completion function, which is then kept.
				_ = cmd.RegisterFlagCompletionFunc(flag, a.completeNames(names))
			}
		}
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(root)
	_ = root.RegisterFlagCompletionFunc("context", contexts)
}

// commandsWithoutFlagCompletion lists the commands whose --cluster, --namespace and --gateway flags do not name objects
// known to the replicas.
var commandsWithoutFlagCompletion = []string{"serve", "recover", "replica remove", "proxy run", "translate", "convert"}

func (a *replicaClient) completeArgument(command string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		names, ok := nameSourceForArgument(command, len(args))
		if !ok {
			return matchingCompletions(nil, typed)
		}
		return a.completeNames(names)(cmd, args, typed)
	}
}

// completeNames returns a completion function that fetches names from the replicas, filtered by --cluster and
// --namespace. It offers no names if no replica responds.
func (a *replicaClient) completeNames(names completionSource) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		a.findsNamespace = !cmd.Flags().Changed("system-namespace")
		q := api.Query{Only: names.objectsToFetch}
		q.Cluster, _ = cmd.Flags().GetString("cluster") // stays empty without the flag
		q.Namespace, _ = cmd.Flags().GetString("namespace")
		v, _ := a.view(ctx, q)
		return matchingCompletions(names.extract(v), typed)
	}
}

func matchingCompletions(names []string, typed string) ([]string, cobra.ShellCompDirective) {
	names = slices.DeleteFunc(names, func(name string) bool {
		return !strings.HasPrefix(name, typed) || !shellSafeName.MatchString(name)
	})
	slices.Sort(names)
	return slices.Compact(names), cobra.ShellCompDirectiveNoFileComp
}
