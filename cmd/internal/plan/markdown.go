package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/escape"
)

// These limits keep the report small enough for a comment on a pull request.
const (
	maxMarkdownRows    = 20
	maxMarkdownCellLen = 400 // characters
)

// Markdown formats the report as a comment on a pull request. All user-supplied text is in code spans, where it cannot
// become a link, an image, a mention or HTML.
func (r *Report) Markdown() string {
	var b strings.Builder
	b.WriteString("## Fleetgate plan\n\n" + r.invalidSection().markdown())
	for _, c := range r.Clusters {
		b.WriteString("### Cluster " + codeSpan(c.Cluster) + "\n\n" + c.summary(r.Log != nil) + "\n\n")
		for _, s := range c.sections() {
			b.WriteString(s.markdown())
		}
		b.WriteString(markdownNotes(c.allNotes()))
	}
	b.WriteString(markdownNotes(r.allNotes()))
	return strings.TrimRight(b.String(), "\n") + "\n"
}

// markdown formats a section as a list. Each row becomes an item for its first cell, with a nested item for each other
// non-empty cell. A table would not be safe, because renderers disagree on the meaning of \| in a code span.
func (s section) markdown() string {
	if s.total == 0 {
		return ""
	}
	lines := []string{"**" + s.heading() + "**\n"}
	for _, row := range s.rows[:min(len(s.rows), maxMarkdownRows)] {
		first := slices.IndexFunc(row, func(cell string) bool { return cell != "" })
		for i, cell := range row {
			if i == first {
				lines = append(lines, "- "+codeSpan(cell))
			} else if cell != "" {
				lines = append(lines, "  - "+s.columns[i]+": "+codeSpan(cell))
			}
		}
	}
	if more := s.total - maxMarkdownRows; more > 0 {
		lines = append(lines, fmt.Sprintf("- and %d more", more))
	}
	return strings.Join(lines, "\n") + "\n\n"
}

func markdownNotes(notes []string) string {
	return sectionOf("Notes", List[string]{len(notes), notes}, func(s string) []string { return []string{s} },
		"note").markdown()
}

// codeSpan returns text as a one-line Markdown code span. The delimiter is longer than any run of backticks in the
// text.
func codeSpan(text string) string {
	text = escape.Line(text)
	if runes := []rune(text); len(runes) > maxMarkdownCellLen {
		text = string(runes[:maxMarkdownCellLen]) + "..."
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
