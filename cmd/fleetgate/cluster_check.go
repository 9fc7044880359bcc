package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// newClusterCheck returns `fleetgate cluster check`.
func newClusterCheck(a *replicaClient) *cobra.Command {
	var format string
	cmd := &cobra.Command{Use: "check NAME", Short: "Check everything that Fleetgate needs of a member cluster",
		Long: "Check everything that Fleetgate needs of a member cluster: the connection to its API\n" +
			"server, the server's certificate and clock, the CRDs, a GatewayClass, each permission, and whether\n" +
			"its Envoys reach the replicas. The leader runs the checks with the credentials that it always uses.\n" +
			"For each failed check, the output says how to fix it.\n\n" +
			"Exit code 2 means that a check failed.",
		Example: "  fleetgate cluster check prod-eu",
		Args:    cobra.ExactArgs(1)}
	addFormat(cmd, &format, "json, yaml")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		answer, err := a.changeCluster(cmd.Context(), "check", api.ClusterRequest{Cluster: args[0]})
		if err != nil {
			return err
		}
		if err := printList(a.out, format, answer.Checks, checkTable(answer.Checks), ""); err != nil {
			return err
		}
		if slices.ContainsFunc(answer.Checks, func(p api.CheckPoint) bool { return !p.OK }) {
			return fmt.Errorf("%w: see above how to fix them", errFindings)
		}
		return nil
	}
	return cmd
}

// markReleasedPermissions fills in the Permission field for replicas of v0.4.0 and earlier, which do not send it. If no
// check has the field set, it is set on the checks whose text begins with "right to ".
func markReleasedPermissions(checks []api.CheckPoint) {
	if slices.ContainsFunc(checks, func(p api.CheckPoint) bool { return p.Permission }) {
		return
	}
	for i, p := range checks {
		checks[i].Permission = strings.HasPrefix(p.What, "right to ")
	}
}

// checkTableWidth is the maximum width of the table of checks, in characters.
const checkTableWidth = 120

// checkTable returns a table with a row for each check. A long detail wraps onto further rows. All granted permissions
// share one row.
func checkTable(all []api.CheckPoint) *table.Table {
	var points []api.CheckPoint
	granted, rules, widest := 0, 0, len("permissions")
	for _, p := range all {
		if p.Permission {
			rules++
			if p.OK {
				granted++
				continue
			}
			p.What = "permission"
		}
		points, widest = append(points, p), max(widest, len(p.What))
	}
	if granted > 0 {
		points = append(points, api.CheckPoint{What: "permissions", OK: true,
			Detail: fmt.Sprintf("%d of %d rules are granted; -o yaml lists them", granted, rules)})
	}
	t := &table.Table{Head: []string{"CHECK", "RESULT", "DETAIL"}}
	width := max(40, checkTableWidth-widest-len("   RESULT   "))
	for _, p := range points {
		result, lines := "ok", wrapLines(p.Detail, width)
		if !p.OK {
			result, lines = "FAILED", append(lines, wrapLines("to fix: "+p.Remedy, width)...)
		} else if p.Warning {
			result, lines = "warn", append(lines, wrapLines("to fix: "+p.Remedy, width)...)
		}
		addDetails(t, []string{p.What, result}, lines, true)
	}
	return t
}

// wrapLines breaks a message into lines of at most width bytes. A longer word gets a line of its own. A kubectl command
// at the end of a long message also gets its own unbroken line, so that it can be copied.
func wrapLines(message string, width int) []string {
	if before, command, found := strings.Cut(message, ": kubectl "); found && len(message) > width {
		return append(wrapLines(before+":", width), "kubectl "+command)
	}
	lines := []string{""}
	for word := range strings.FieldsSeq(message) {
		if last := &lines[len(lines)-1]; *last == "" || len(*last)+1+len(word) <= width {
			*last = strings.TrimPrefix(*last+" "+word, " ")
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}
