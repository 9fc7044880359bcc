package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/escape"
)

// A comment on a pull request has limited room.
const (
	markdownRows = 20
	markdownCell = 400 // characters
)

// Markdown returns the report for a comment on a pull request. All text of users is in code spans, where it cannot
// become a link, an image, a mention or HTML.
func (r *Report) Markdown() string {
	var b strings.Builder
	b.WriteString("## Fleetgate plan\n\n" + r.invalid().markdown())
	for _, c := range r.Clusters {
		b.WriteString("### Cluster " + code(c.Cluster) + "\n\n" + c.summary(r.Log != nil) + "\n\n")
		for _, s := range c.sections() {
			b.WriteString(s.markdown())
		}
		b.WriteString(markdownNotes(c.remarks()))
	}
	b.WriteString(markdownNotes(r.remarks()))
	return strings.TrimRight(b.String(), "\n") + "\n"
}

// markdown has an item for the first cell of each row, and below it one for each other cell that is not empty. In a
// table, a code span could not hold every text: the meaning of a backslash before a bar differs between renderers.
func (s section) markdown() string {
	if s.total == 0 {
		return ""
	}
	lines := []string{"**" + s.heading() + "**\n"}
	for _, row := range s.rows[:min(len(s.rows), markdownRows)] {
		first := slices.IndexFunc(row, func(cell string) bool { return cell != "" })
		for i, cell := range row {
			if i == first {
				lines = append(lines, "- "+code(cell))
			} else if cell != "" {
				lines = append(lines, "  - "+s.head[i]+": "+code(cell))
			}
		}
	}
	if more := s.total - markdownRows; more > 0 {
		lines = append(lines, fmt.Sprintf("- and %d more", more))
	}
	return strings.Join(lines, "\n") + "\n\n"
}

func markdownNotes(notes []string) string {
	return sectionOf("Notes", List[string]{len(notes), notes}, func(s string) []string { return []string{s} },
		"note").markdown()
}

// code returns a code span of one line, whose delimiter is longer than any run of backticks in the text.
func code(text string) string {
	text = escape.Line(text)
	if runes := []rune(text); len(runes) > markdownCell {
		text = string(runes[:markdownCell]) + "..."
	}
	fence := "`"
	for strings.Contains(text, fence) {
		fence += "`"
	}
	if fence != "`" || text == "" {
		text = " " + text + " "
	}
	return fence + text + fence
}
