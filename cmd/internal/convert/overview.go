package convert

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/escape"
)

// ScreenRows is the maximum number of terminal rows for the overview, which is the short summary of a conversion
// report. Each row has screenWidth columns.
const ScreenRows = 40

const (
	screenWidth     = 120
	minUrgentRows   = 9   // reserved for the "Check before you apply" section
	maxNamedObjects = 2   // how many affected objects the overview names for each group of findings
	maxCauseLength  = 330 // in characters; the full report has the whole text
)

// findingGroup is one cause in the overview: the findings that have the same message, apart from names and numbers.
type findingGroup struct {
	firstFinding   Finding
	objects        []string
	deniesAllHosts bool // the cause denies all requests to a Gateway
	portCount      int  // number of findings whose field is a port
}

// affectedObjectRank returns the group's sort key within an overview section: the number of affected objects, or
// math.MaxInt if the findings deny requests to all hosts.
func (c *findingGroup) affectedObjectRank() int {
	if c.deniesAllHosts {
		return math.MaxInt
	}
	return len(c.objects)
}

func (c *findingGroup) add(f Finding) {
	if len(c.objects) == 0 || c.objects[len(c.objects)-1] != f.Object {
		c.objects = append(c.objects, f.Object)
	}
	if portNumberPattern.MatchString(f.Field) {
		c.portCount++
	}
}

// overviewSection is a titled part of the overview. It lists the causes that have the same consequence, such as denied
// requests. Causes that affect all hosts come first, followed by those that affect the most objects.
type overviewSection struct {
	title   string
	causes  []*findingGroup
	minRows int // rows that earlier sections must leave free for this section's causes
}

var (
	// variableWordPattern matches the words that name a host, a path, an object, a value or a number.
	variableWordPattern = regexp.MustCompile(`"[^"]*"|\S*(?:[/\d]|\w\.\w)\S*`)
	listIndexPattern    = regexp.MustCompile(`\[[^\]]*\]`)
	portNumberPattern   = regexp.MustCompile(`^\d+$`)
)

// causeKey returns the key by which findings are grouped: the finding's field and message, without names, numbers and
// list indexes.
func causeKey(f Finding) string {
	kind, name, named := strings.Cut(f.Field, " ")
	message := f.Message
	if named && kind != "default:" {
		message = strings.ReplaceAll(message, name, "")
	}
	kind = portNumberPattern.ReplaceAllString(kind, "0")
	return listIndexPattern.ReplaceAllString(kind, "") + ": " + variableWordPattern.ReplaceAllString(message, "")
}

// overviewSections groups the findings that the user must know about into the sections of the overview. An object whose
// requests are denied is listed under the findings that caused the denial. Findings about defaults that differ in
// Fleetgate are omitted unless withDefaults is set.
func (r *Result) overviewSections(withDefaults bool) []*overviewSection {
	denied := &overviewSection{title: "Denied: requests get 403 until you edit the AccessPolicies with the annotation " +
		ReviewAnnotation}
	lost, different := &overviewSection{title: "Not converted"}, &overviewSection{title: "Converted with a difference"}
	urgent := &overviewSection{title: "Check before you apply", minRows: minUrgentRows}
	explained, allHosts := map[string]bool{}, map[string]bool{}
	for _, f := range r.Findings {
		explained[f.Object] = explained[f.Object] || f.Denies
		allHosts[f.Object] = allHosts[f.Object] || f.deniesAllHosts
	}
	known := map[*overviewSection]map[string]*findingGroup{denied: {}, lost: {}, urgent: {}, different: {}}
	for _, f := range r.Findings {
		s := map[Verdict]*overviewSection{NotConverted: lost, Different: different}[f.Verdict]
		if f.Denies || f.Verdict == Denied && !explained[f.Object] {
			s = denied
		} else if f.urgent {
			s = urgent
		}
		if s == nil || f.isAboutDefault && !withDefaults {
			continue
		}
		wide := s == denied && allHosts[f.Object]
		key := fmt.Sprint(wide, causeKey(f))
		if known[s][key] == nil {
			known[s][key] = &findingGroup{firstFinding: f, deniesAllHosts: wide}
			s.causes = append(s.causes, known[s][key])
		}
		known[s][key].add(f)
	}
	all := slices.DeleteFunc([]*overviewSection{denied, lost, urgent, different},
		func(s *overviewSection) bool { return s.causes == nil })
	for _, s := range all {
		slices.SortStableFunc(s.causes,
			func(a, b *findingGroup) int { return cmp.Compare(b.affectedObjectRank(), a.affectedObjectRank()) })
	}
	return all
}

// rows formats a cause and the objects that it affects as terminal rows.
func (c *findingGroup) rows() []string {
	objects := strings.Join(c.objects[:min(len(c.objects), maxNamedObjects)], ", ")
	if more := len(c.objects) - maxNamedObjects; more > 0 {
		objects += fmt.Sprintf(" and %d more", more)
	}
	first := c.firstFinding
	if c.portCount > 1 {
		first.Field += fmt.Sprintf(" and %d more", c.portCount-1)
	}
	text := truncate(first.text(), maxCauseLength) + " (" + truncate(escape.Line(objects), screenWidth) + ")"
	if c.deniesAllHosts {
		return wrapText("  all hosts:", text)
	}
	return wrapText(fmt.Sprintf("%5d ", len(c.objects)), text)
}

// wrapText breaks text into indented rows. The first row starts with head.
func wrapText(head, text string) []string {
	rows := []string{head}
	for word := range strings.FieldsSeq(text) {
		word = truncate(word, screenWidth-7)
		if len(rows[len(rows)-1])+1+len(word) > screenWidth {
			rows = append(rows, "      ")
		}
		rows[len(rows)-1] += " " + word
	}
	return rows
}

func truncate(text string, maxBytes int) string {
	if len(text) <= maxBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxBytes-3], "") + "..."
}

// differingDefaultsRows returns the rows that list the defaults that differ in Fleetgate.
func (r *Result) differingDefaultsRows() []string {
	var names []string
	for _, f := range r.Findings {
		if f.isAboutDefault {
			names = append(names, strings.TrimPrefix(f.Field, "default: "))
		}
	}
	if names == nil {
		return nil
	}
	return wrapText("Defaults that differ, which --report FILE explains:", strings.Join(names, ", "))
}

// reservedRows returns the number of rows that earlier sections must leave free for this one: one for its title, up to
// minRows for its causes, and one for the count of omitted causes.
func (s *overviewSection) reservedRows() int {
	rows := 0
	for _, c := range s.causes[:min(len(s.causes), s.minRows)] {
		rows += len(c.rows())
	}
	return 2 + min(rows, s.minRows)
}

// WriteOverview summarizes the denied, unconverted and differently converted settings by cause, with the number of
// affected objects. It writes at most maxRows rows, and says how many causes it omits. Defaults that differ in
// Fleetgate are only named, unless maxRows is math.MaxInt.
func (r *Result) WriteOverview(to io.Writer, maxRows int) error {
	var rows, usual []string
	if maxRows < math.MaxInt {
		usual = r.differingDefaultsRows()
	}
	sections := r.overviewSections(usual == nil)
	for i, s := range sections {
		rows = append(rows, s.title)
		reserved := 1 + len(usual)
		for _, later := range sections[i+1:] {
			reserved += later.reservedRows()
		}
		for j, c := range s.causes {
			more := c.rows()
			if len(rows)+len(more)+reserved > maxRows {
				rows = append(rows,
					fmt.Sprintf("       Causes not shown: %d. --report FILE lists all.", len(s.causes)-j))
				break
			}
			rows = append(rows, more...)
		}
	}
	rows = append(rows, usual...)
	if rows == nil {
		return nil
	}
	_, err := io.WriteString(escape.Exact(to), strings.Join(rows, "\n")+"\n")
	return err
}
