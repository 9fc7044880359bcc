package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/dev"
	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
	"github.com/fleetgate/fleetgate/cmd/internal/rootcause"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/cmd/table"
	"github.com/fleetgate/fleetgate/cmd/translation"
	"github.com/fleetgate/fleetgate/translate/event"
)

// translateFlags are the flags of `fleetgate translate`.
type translateFlags struct {
	translation.Config
	files  []string
	format string
	strict bool
}

// newTranslateCommand returns `fleetgate translate`, which checks routes in CI.
func newTranslateCommand(t terminal) *cobra.Command {
	f := translateFlags{Config: translation.Config{Cluster: dev.Cluster}}
	cmd := &cobra.Command{
		Use:   "translate -f FILE|DIR|-",
		Short: "Check manifests and show their Envoy configuration, without a server",
		Long: "Check manifests as an API server and the control plane would, and show the conditions of each\n" +
			"object. With -o yaml or json, also show the Envoy resources. Unrelated kinds are skipped. What cannot\n" +
			"be checked, such as the routes of another controller, is listed with the reason.\n\n" +
			"Exit code 2 means that a manifest is invalid, a parent or a GatewayClass is missing, or a condition\n" +
			"shows a problem.",
		Example: "  fleetgate translate -f apps/\n  helm template shop ./chart | fleetgate translate -n shop -f - -f " +
			"gateway.yaml\n  fleetgate translate -f apps/ --gateway-class fleetgate --assume 'Service/monitoring/*'",
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return f.run(t) },
	}
	fs := cmd.Flags()
	fs.StringArrayVarP(&f.files, "filename", "f", nil, "file, directory, or - for stdin; may be repeated")
	addFormat(cmd, &f.format, "json, yaml")
	fs.StringArrayVar(&f.ControllerNames, "controller-name", []string{"fleetgate.io/gatewayclass-controller"},
		"controllerName of the GatewayClasses that Fleetgate implements; may be repeated")
	fs.StringVar(&f.ListenAddress, "listen-address", "0.0.0.0", "address that Envoy's listeners bind")
	fs.StringVarP(&f.Namespace, "namespace", "n", "", `namespace of objects that name none (default "default")`)
	fs.StringArrayVar(&f.Classes, "gateway-class", nil,
		"GatewayClass that is installed elsewhere: NAME if it is Fleetgate's, or NAME=CONTROLLER; may be repeated")
	fs.StringArrayVar(&f.Assume, "assume", nil,
		"KIND/NAMESPACE/NAME of an object that something else creates, with * for any text; may be repeated")
	fs.BoolVar(&f.strict, "strict", false, "also exit with 2 if something was not checked, or nothing was")
	return cmd
}

func (f *translateFlags) run(t terminal) error {
	if len(f.files) == 0 {
		return usageError{errors.New("name manifests with -f")}
	}
	if err := f.Validate(); err != nil {
		return usageError{err}
	}
	stdin := bufio.NewReader(t.in)
	if f.strict && slices.Contains(f.files, "-") {
		if _, err := stdin.Peek(1); errors.Is(err, io.EOF) {
			return fmt.Errorf("%w: --strict: the standard input is empty", errFindings)
		}
	}
	manifests, err := gitops.Read(f.files, stdin)
	if err != nil {
		return err
	}
	out, err := translation.Of(manifests, f.Config)
	if err != nil {
		return err
	}
	none := "No objects of the Gateway API found."
	if len(out.Problems) > 0 {
		none = "No valid objects of the Gateway API found."
	}
	if err := printList(t.out, f.format, out, translationTable(out), none); err != nil {
		return err
	}
	for _, p := range out.Problems {
		_, _ = fmt.Fprintf(t.err, "%s: %s\n", p.Where(), p.Message)
	}
	for _, note := range out.Notes() {
		_, _ = fmt.Fprintln(t.err, note)
	}
	switch {
	case out.Bad():
		return errors.Join(errSilent, errFindings)
	case f.strict && !out.Complete():
		return fmt.Errorf("%w: --strict: something was not checked, or nothing was", errFindings)
	}
	return nil
}

// tableLine has the first bad condition of an object or of a part of it.
type tableLine struct {
	object api.Ref
	part   string
	bad    *api.Condition // nil = all are fine
}

func (l tableLine) finding() rootcause.Finding {
	if l.bad == nil {
		return rootcause.Finding{}
	}
	return rootcause.Finding{Subject: rootcause.Object(l.object), Reason: l.bad.Reason, Code: l.bad.Code,
		Cause: l.bad.Cause}
}

// tableLines returns one line for each object or part, except for those that only repeat another.
func tableLines(t *translation.Translation) (all []tableLine) {
	add := func(object api.Ref, part string, conditions []api.Condition) {
		all = append(all, tableLine{object, part, api.Cause(conditions)})
	}
	t.EachRef(add)
	for _, r := range t.Routes {
		for _, m := range r.MissingParents {
			add(api.Ref{Kind: r.Kind, Namespace: r.Namespace, Name: r.Name}, "parent "+m,
				statusview.MissingParent(m, 0).Conditions)
		}
	}
	return rootcause.Fold(all, tableLine.finding, func(cause tableLine, _ []tableLine, text string) tableLine {
		cause.bad = new(*cause.bad)
		cause.bad.Message += text
		return cause
	})
}

// translationTable has the first bad condition of each object or part, or that all are fine. What was not checked
// comes last.
func translationTable(t *translation.Translation) *table.Table {
	out := &table.Table{Head: []string{"OBJECT", "PART", "CONDITION", "STATUS", "REASON", "MESSAGE"}}
	partly := map[string]string{}
	for _, u := range t.Unchecked {
		partly[u.Object] = "rest"
	}
	for _, l := range tableLines(t) {
		object := event.Ref{Kind: l.object.Kind, Namespace: l.object.Namespace, Name: l.object.Name}.String()
		if c := l.bad; c != nil {
			out.Add([]string{object, l.part, c.Type, c.Status, c.Reason, c.Message})
		} else {
			out.Add([]string{object, l.part, cmp.Or(partly[object], "all"), "fine", "", ""})
		}
	}
	for _, u := range t.Unchecked {
		out.Add([]string{u.Object, u.Part, "not", "checked", u.Reason, u.Message})
	}
	return out
}
