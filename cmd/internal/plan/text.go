package plan

import (
	"fmt"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/escape"
)

// Text formats the report for a terminal.
func (r *Report) Text() string {
	var b strings.Builder
	b.WriteString(r.invalidSection().text())
	for _, c := range r.Clusters {
		b.WriteString("Cluster " + escape.Line(c.Cluster) + ": " + c.summary(r.Log != nil) + "\n\n")
		for _, s := range c.sections() {
			b.WriteString(s.text())
		}
		b.WriteString(textNotes(c.allNotes()))
	}
	b.WriteString(textNotes(r.allNotes()))
	return strings.TrimRight(b.String(), "\n") + "\n"
}

// text formats a section for a terminal. Each row becomes a line for its first cell, with an indented line for each
// other non-empty cell.
func (s section) text() string {
	if s.total == 0 {
		return ""
	}
	lines := []string{s.heading() + ":"}
	for _, row := range s.rows {
		first := true
		for i, cell := range row {
			switch {
			case cell == "":
			case first:
				lines, first = append(lines, "  "+escape.Line(cell)), false
			default:
				lines = append(lines, fmt.Sprintf("    %-8s %s", s.columns[i]+":", escape.Line(cell)))
			}
		}
	}
	if more := s.total - len(s.rows); more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more", more))
	}
	return strings.Join(lines, "\n") + "\n\n"
}

func textNotes(notes []string) string {
	var b strings.Builder
	for _, note := range notes {
		b.WriteString("note: " + escape.Line(note) + "\n")
	}
	if len(notes) > 0 {
		b.WriteString("\n")
	}
	return b.String()
}
