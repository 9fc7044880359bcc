package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cmd/api"
)

// previewAddition sends a cluster's registration as a dry run, and prints what the registration would do. Warnings, and
// the objects that would no longer be served, are printed last, so that they appear directly above the confirmation
// prompt.
func (a *replicaClient) previewAddition(ctx context.Context, f *addition) error {
	check := f.request
	check.DryRun, check.UID = true, f.facts.UID
	answer, err := a.changeCluster(ctx, "register", check)
	if err != nil {
		return err
	}
	f.moves = f.present.Server != "" && answer.Before.Certificates != answer.After.Certificates
	_, _ = fmt.Fprintln(a.out, f.describeSettings(answer))
	if err := a.printPermissions(ctx, f); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(a.out)
	if f.present.Server != "" && !f.present.Scope.Equal(f.request.Scope) {
		err = a.printLosses(ctx, api.LossesRequest{Cluster: f.request.Cluster, Scope: &f.request.Scope})
	}
	for _, line := range f.describeSideEffects(answer) {
		_, _ = fmt.Fprintln(a.out, line)
	}
	a.printNotes(answer.Notes)
	return err
}

// printPermissions prints the permissions that Fleetgate's service account will get in the member cluster. If the
// account already has them, it prints only that.
func (a *replicaClient) printPermissions(ctx context.Context, f *addition) error {
	var planned registration.Upgrade
	if f.present.Server != "" && f.present.Scope.Equal(f.request.Scope) &&
		f.person.PlanManifests(ctx, &planned, f.request.Scope) == nil && len(planned.Changes)+len(planned.Notes) == 0 {
		_, _ = fmt.Fprintf(a.out, "Service account %s/fleetgate keeps its permissions.\n", registration.Namespace)
		return nil
	}
	rights, err := registration.Rights(f.request.Scope)
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintf(a.out, "Service account %s/fleetgate is created or updated there. It may\n",
		registration.Namespace)
	for _, r := range rights {
		_, _ = fmt.Fprintf(a.out, "  %s%s\n      %s\n", r, r.Where(), r.Why)
	}
	return nil
}

// describeSettings returns the settings of the cluster being added. It also shows the former value of each setting that
// changes.
func (f *addition) describeSettings(answer api.ClusterAnswer) string {
	out, known := f.request.Cluster+" becomes a member cluster:\n", f.present.Server != ""
	if known {
		out = f.request.Cluster + " is a member cluster, and is registered again:\n"
	}
	line := func(name, now, before string) {
		if known && before != "" && before != now {
			now += "   (changes; was: " + before + ")"
		}
		if now != "" {
			out += fmt.Sprintf("  %-12s %s\n", name, now)
		}
	}
	token := map[bool]string{true: "expires unless it is renewed", false: "does not expire"}
	line("server", f.server, f.present.Server)
	if f.server != f.facts.Server {
		line("read through", f.facts.Server, "")
	}
	line("certificate", cmp.Or(f.facts.Certificate, "none: the connection is not encrypted"), "")
	line("Kubernetes", f.facts.Version, "")
	line("Gateway API", cmp.Or(f.facts.GatewayAPI, "not installed: nothing is served until it is"), "")
	line("scope", f.request.Scope.String(), f.present.Scope.String())
	line("xDS", answer.After.XDS, answer.Before.XDS)
	line("certificates", answer.After.Certificates, answer.Before.Certificates)
	line("token", token[f.expires], token[!f.hadLastingToken()])
	if f.edge && (!known || f.present.NeedsHome) {
		line("edge", "two edge replicas, with 1 GiB volumes, which may read all Services and pods; any others "+
			"are deleted, with their volumes", "")
	}
	return out
}

// describeSideEffects returns a sentence for each side effect of changing a cluster's registration. It leaves out the
// objects that would no longer be served, which printLosses reports.
func (f *addition) describeSideEffects(answer api.ClusterAnswer) (out []string) {
	if f.present.Server == "" {
		return nil
	}
	switch {
	case answer.Before == answer.After || f.request.Scope.ReadOnly:
	case f.present.XDS == answer.Before.XDS:
		out = append(out, "Its Envoys are replaced, one at a time, by ones that connect to the new address.")
	case f.present.Edge && f.moves:
		out = append(out, "Its edge replicas are replaced, one at a time, by ones that connect to the new address.")
	}
	if to := f.request.Scope; f.present.Edge && !to.Equal(f.present.Scope) && (to.ReadOnly || len(to.Namespaces) > 0) {
		out = append(out, "Its edge replicas may still read all Services and pods, and get no changes in a read-only "+
			"cluster: to remove them, see fleetgate cluster edge --help.")
	}
	if f.request.Scope.ReadOnly && !f.present.Scope.ReadOnly {
		out = append(out, "Statuses in the cluster are no longer updated: their condition Programmed becomes Unknown.")
	}
	if f.present.Paused && !f.present.Scope.Equal(f.request.Scope) {
		out = append(out, "The cluster is paused, so what is served changes only when you resume it.")
	}
	return out
}
