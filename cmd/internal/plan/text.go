package plan

import (
	"fmt"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/escape"
)

// Text returns the report for a terminal.
func (r *Report) Text() string {
	var b strings.Builder
	b.WriteString(r.invalid().text())
	for _, c := range r.Clusters {
		b.WriteString("Cluster " + escape.Line(c.Cluster) + ": " + c.summary(r.Log != nil) + "\n\n")
		for _, s := range c.sections() {
			b.WriteString(s.text())
		}
		b.WriteString(textNotes(c.remarks()))
	}
	b.WriteString(textNotes(r.remarks()))
	return strings.TrimRight(b.String(), "\n") + "\n"
}

// text has a line for the first cell of each row, and below it one for each other cell that is not empty.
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
				lines = append(lines, fmt.Sprintf("    %-8s %s", s.head[i]+":", escape.Line(cell)))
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
