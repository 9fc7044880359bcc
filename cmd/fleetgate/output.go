package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/suggest"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
	"github.com/fleetgate/fleetgate/cmd/internal/jsonpath"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// listFlags are the flags of every list command.
type listFlags struct {
	format, namespace, cluster, selector string
	watch                                bool
}

func (f *listFlags) add(cmd *cobra.Command, formats string) { addFormat(cmd, &f.format, formats) }

// jsonPathFormat is what precedes a template in -o.
const jsonPathFormat = "jsonpath="

// addFormat adds the flag -o, with the given formats and JSONPath. It rejects an unknown format before the command
// sends any request.
func addFormat(cmd *cobra.Command, format *string, formats string) {
	offered := strings.Split(formats, ", ")
	formats += ", " + jsonPathFormat + "TEMPLATE"
	cmd.Flags().StringVarP(format, "output", "o", "", "format: "+formats)
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(offered, cobra.ShellCompDirectiveNoFileComp))
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if template, ok := strings.CutPrefix(*format, jsonPathFormat); ok && template != "" {
			if err := jsonpath.Check(template); err != nil {
				return usageError{withHint(fmt.Errorf("-o %s: %w", *format, err),
					"a template is such as {.items[*].name}")}
			}
		} else if *format != "" && !slices.Contains(offered, *format) {
			return usageError{fmt.Errorf("-o %s: want %s, or nothing for a table", *format, formats)}
		}
		return nil
	}
}

// isData reports whether a format prints the data of a command, and not its table.
func isData(format string) bool {
	return format == "json" || format == "yaml" || strings.HasPrefix(format, jsonPathFormat)
}

func (f *listFlags) addFilters(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&f.namespace, "namespace", "n", "", "only this namespace (default: all)")
	cmd.Flags().StringVar(&f.cluster, "cluster", "", "only this member cluster (default: all)")
}

// wants reports whether an object passes the filters.
func (f *listFlags) wants(cluster, namespace string) bool {
	return (f.cluster == "" || f.cluster == cluster) && (f.namespace == "" || f.namespace == namespace)
}

// printList writes data as JSON or YAML, or the parts of it that a template selects, or else the table.
func printList(w io.Writer, format string, data any, t *table.Table, none string) error {
	if template, ok := strings.CutPrefix(format, jsonPathFormat); ok {
		return jsonpath.Print(w, template, data)
	}
	switch format {
	case "json":
		enc := json.NewEncoder(escape.Exact(w))
		enc.SetIndent("", "  ")
		enc.SetEscapeHTML(false)
		return enc.Encode(data)
	case "yaml":
		b, err := yaml.Marshal(data)
		if err != nil {
			return err
		}
		_, err = escape.Exact(w).Write(b)
		return err
	default:
		if t.Len() == 0 {
			_, err := fmt.Fprintln(w, none)
			return err
		}
		return t.Write(w, format == "wide")
	}
}

// addDetails adds a row that ends with the first of several details and the number of others. With all, each of the
// others has a row of its own.
func addDetails(t *table.Table, cells, details []string, all bool) {
	if more := len(details) - 1; more > 0 && !all {
		details = []string{fmt.Sprintf("%s (and %d more)", details[0], more)}
	}
	for i, detail := range details {
		if i > 0 {
			cells = make([]string, len(cells))
		}
		t.Add(append(slices.Clip(cells), detail))
	}
}

func orNone(s string) string {
	if s == "" {
		return "<none>"
	}
	return s
}

// check rejects filters with unknown names. Otherwise an empty list would look like a valid result. Without a leader, a
// replica may not know all clusters.
func (f *listFlags) check(v api.View) error {
	var clusters, namespaces []string
	for _, c := range v.Clusters {
		clusters = append(clusters, c.Name)
		if f.cluster == "" || f.cluster == c.Name {
			namespaces = append(namespaces, c.Namespaces...)
		}
	}
	if f.cluster != "" {
		if err := knownName("member cluster", f.cluster, clusters); err != nil {
			return cmp.Or(ledBy(v), err)
		}
	}
	slices.Sort(namespaces)
	namespaces = slices.Compact(namespaces)
	if f.namespace == "" || len(namespaces) == 0 { // no namespace is known until a cluster has been read
		return nil
	}
	return knownName("namespace", f.namespace, namespaces)
}

// knownName returns an error if a name is unknown, and suggests the most similar known one.
func knownName(what, name string, known []string) error {
	if slices.Contains(known, name) {
		return nil
	}
	err := fmt.Errorf("there is no %s %q", what, name)
	if near := suggest.Nearest(name, known); near != "" {
		return usageError{withHint(err, fmt.Sprintf("did you mean %q?", near))}
	}
	if len(known) > 0 && len(known) <= 10 {
		return usageError{withHint(err, "known: "+strings.Join(known, ", "))}
	}
	return usageError{err}
}
