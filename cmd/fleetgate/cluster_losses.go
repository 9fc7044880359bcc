package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
)

// printLosses prints the objects that would no longer be served if a member cluster were removed or its scope changed.
func (a *replicaClient) printLosses(ctx context.Context, q api.LossesRequest) error {
	answer, err := a.changeCluster(ctx, "losses", q)
	if errors.As(err, new(client.Refusal)) { // Replicas of earlier releases do not support this request.
		_, _ = fmt.Fprintf(a.err, "notice: the replicas cannot tell what would no longer be served: %v\n", err)
		return nil
	}
	if err == nil {
		_, err = fmt.Fprint(a.out, describeLosses(answer.Losses, q))
	}
	return err
}

// maxListedNames is the maximum number of names that one list in the output shows.
const maxListedNames = 20

// describeLosses returns a paragraph for each kind of loss, listing the affected objects.
func describeLosses(all []api.Loss, q api.LossesRequest) string {
	notServed := "will no longer be served"
	if q.Scope != nil {
		notServed += ". Envoys and load balancers remain until you delete them"
	}
	var b strings.Builder
	for _, l := range all {
		if l.Effect == api.Lifted {
			fmt.Fprintf(&b, "The global %s will end in all clusters.\n\n", describeLoss(l, q.Cluster))
		}
	}
	for _, e := range []struct{ effect, text string }{
		{api.NotServed, notServed},
		{api.Broken, "will lose an object that requests need"},
		{api.FailsOver, "will be left with the pods of other clusters"},
		{api.Unmanaged, "will be left with Envoys that Fleetgate no longer manages; new pods cannot connect"},
	} {
		var lines []string
		kinds := map[string]int{}
		for _, l := range all {
			if l.Effect == e.effect {
				lines = append(lines, describeLoss(l, q.Cluster))
				kinds[l.Kind]++
			}
		}
		if len(lines) == 0 {
			continue
		}
		fmt.Fprintf(&b, "%s %s:\n", formatKindCounts(kinds["Gateway"], kinds["ListenerSet"], len(lines)), e.text)
		if more := len(lines) - maxListedNames; more > 1 {
			lines = append(lines[:maxListedNames], fmt.Sprintf("and %d more", more))
		}
		fmt.Fprintf(&b, "  %s\n\n", strings.Join(lines, "\n  "))
	}
	return b.String()
}

func describeLoss(l api.Loss, cluster string) string {
	out := l.Kind + " " + l.Namespace + "/" + l.Name
	if l.Cluster != cluster {
		out += " of cluster " + l.Cluster
	}
	if l.Loses != "" {
		out += " (" + l.Loses + ")"
	}
	return out
}

// formatKindCounts returns a phrase such as "1 Gateway and 2 routes".
func formatKindCounts(gateways, listenerSets, total int) string {
	var parts []string
	for i, n := range []int{gateways, listenerSets, total - gateways - listenerSets} {
		if n > 0 {
			parts = append(parts, counted(n, []string{"Gateway", "ListenerSet", "route"}[i]))
		}
	}
	return strings.Join(parts, " and ")
}

// counted returns a count with its noun, such as "1 route" or "2 routes".
func counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// printNotes prints the notes in which a replica reports steps that it could not perform.
func (a *replicaClient) printNotes(notes []string) {
	for _, note := range notes {
		_, _ = fmt.Fprintln(a.err, "notice:", note)
	}
}
