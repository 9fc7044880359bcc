package main

import (
	"fmt"
	"io"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// printEdgeStatus prints the status that an edge replica returned.
func printEdgeStatus(w io.Writer, r api.Status) error {
	e, group, age := r.Edge, "not connected", "of unknown age"
	if e.Connected {
		group = "connected"
	}
	if !e.Current.IsZero() {
		age = "up to date " + table.Age(r.Knowledge.Time, e.Current.Unix()) + " ago"
	}
	t := &table.Table{Head: []string{"EDGE REPLICA", r.Knowledge.Replica + " of member cluster " + e.Cluster}}
	t.Add([]string{"Group", e.Group + ", " + group})
	t.Add([]string{"Copy", fmt.Sprintf("%s and %s at index %d, %s", counted(e.Gateways, "Gateway"),
		counted(e.Routes, "route"), r.Index, age)})
	t.Add([]string{"Its proxies", fmt.Sprintf("%d of %d current", r.Proxies.Good, r.Proxies.Total)})
	if err := t.Write(w, false); err != nil {
		return err
	}
	for _, f := range r.Findings {
		_, _ = fmt.Fprintln(w, "- "+f)
	}
	for _, n := range r.Notices {
		_, _ = fmt.Fprintln(w, "notice: "+n)
	}
	return nil
}
