// Package table prints tables as kubectl does.
package table

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/escape"
)

// Table is a table of cells. The wide columns are shown only with -o wide.
type Table struct {
	Head, WideHead []string
	rows, wideRows [][]string
}

// Add appends a row, with the cells of the wide columns.
func (t *Table) Add(cells []string, wide ...string) {
	t.rows = append(t.rows, cells)
	t.wideRows = append(t.wideRows, wide)
}

// Len returns the number of rows.
func (t *Table) Len() int { return len(t.rows) }

// Cells returns the head and the rows as Write shows them.
func (t *Table) Cells(wide bool) (head []string, rows [][]string) {
	line := func(cells, more []string) (flat []string) {
		if wide {
			cells = slices.Concat(cells, more)
		}
		for _, c := range cells {
			flat = append(flat, escape.Line(c)) // here too, so that the width is that of what is shown
		}
		return flat
	}
	for i, row := range t.rows {
		rows = append(rows, line(row, t.wideRows[i]))
	}
	return line(t.Head, t.WideHead), rows
}

// Write prints the table like kubectl: without borders, with three spaces between columns.
func (t *Table) Write(w io.Writer, wide bool) error {
	var b bytes.Buffer
	tw := tabwriter.NewWriter(&b, 0, 8, 3, ' ', 0)
	head, rows := t.Cells(wide)
	for _, cells := range slices.Insert(rows, 0, head) {
		_, _ = fmt.Fprintln(tw, strings.Join(cells, "\t"))
	}
	if err := tw.Flush(); err != nil {
		return err
	}
	for line := range bytes.Lines(b.Bytes()) { // trims the padding before an empty last cell
		if _, err := fmt.Fprintf(w, "%s\n", bytes.TrimRight(line, " \n")); err != nil {
			return err
		}
	}
	return nil
}

// Age formats the time since unix like kubectl: at most two units, and coarser with age. 0 = unknown.
func Age(now time.Time, unix int64) string {
	if unix == 0 {
		return "<unknown>"
	}
	d := now.Sub(time.Unix(unix, 0))
	if d < 0 {
		d = 0
	}
	s, m, h := int(d.Seconds()), int(d.Minutes()), int(d.Hours())
	switch {
	case s < 120:
		return fmt.Sprintf("%ds", s)
	case m < 10:
		return withRest(m, "m", s%60, "s")
	case m < 180:
		return fmt.Sprintf("%dm", m)
	case h < 8:
		return withRest(h, "h", m%60, "m")
	case h < 48:
		return fmt.Sprintf("%dh", h)
	case h < 192:
		return withRest(h/24, "d", h%24, "h")
	default:
		return fmt.Sprintf("%dd", h/24)
	}
}

func withRest(n int, unit string, rest int, restUnit string) string {
	if rest == 0 {
		return fmt.Sprintf("%d%s", n, unit)
	}
	return fmt.Sprintf("%d%s%d%s", n, unit, rest, restUnit)
}
