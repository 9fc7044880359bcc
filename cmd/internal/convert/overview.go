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

// Screen is the number of rows, of screenWidth columns, that an overview may take on a terminal.
const Screen = 40

const (
	screenWidth  = 120
	urgentRows   = 9   // for what to check, however much denies or is lost
	namedObjects = 2   // for each cause
	longestCause = 330 // characters; the list of all findings has the whole text
)

// cause is the findings that say the same, apart from names and numbers.
type cause struct {
	first    Finding
	objects  []string
	allHosts bool // it denies a whole Gateway
	ports    int  // how many of the findings have a port as their field
}

// reach orders the causes of a section.
func (c *cause) reach() int {
	if c.allHosts {
		return math.MaxInt
	}
	return len(c.objects)
}

func (c *cause) add(f Finding) {
	if len(c.objects) == 0 || c.objects[len(c.objects)-1] != f.Object {
		c.objects = append(c.objects, f.Object)
	}
	if portNumber.MatchString(f.Field) {
		c.ports++
	}
}

// section is the causes with the same consequence: those that concern all hosts, and then the commonest first.
type section struct {
	title  string
	causes []*cause
	least  int // the rows that the sections before it leave for its causes
}

var (
	// particular matches the words that name a host, a path, an object, a value or a number.
	particular = regexp.MustCompile(`"[^"]*"|\S*(?:[/\d]|\w\.\w)\S*`)
	listIndex  = regexp.MustCompile(`\[[^\]]*\]`)
	portNumber = regexp.MustCompile(`^\d+$`)
)

// causeOf returns a text that is equal for the findings of one cause.
func causeOf(f Finding) string {
	kind, name, named := strings.Cut(f.Field, " ")
	message := f.Message
	if named && kind != "default:" {
		message = strings.ReplaceAll(message, name, "")
	}
	kind = portNumber.ReplaceAllString(kind, "0")
	return listIndex.ReplaceAllString(kind, "") + ": " + particular.ReplaceAllString(message, "")
}

// sections groups what a person must know. An object that denies is listed under the findings that are the reason.
// The defaults are left out unless withUsual is set.
func (r *Result) sections(withUsual bool) []*section {
	denied := &section{title: "Denied: requests get 403 until you edit the AccessPolicies with the annotation " +
		ReviewAnnotation}
	lost, different := &section{title: "Not converted"}, &section{title: "Converted with a difference"}
	urgent := &section{title: "Check before you apply", least: urgentRows}
	explained, allHosts := map[string]bool{}, map[string]bool{}
	for _, f := range r.Findings {
		explained[f.Object] = explained[f.Object] || f.Denies
		allHosts[f.Object] = allHosts[f.Object] || f.allHosts
	}
	known := map[*section]map[string]*cause{denied: {}, lost: {}, urgent: {}, different: {}}
	for _, f := range r.Findings {
		s := map[Verdict]*section{NotConverted: lost, Different: different}[f.Verdict]
		if f.Denies || f.Verdict == Denied && !explained[f.Object] {
			s = denied
		} else if f.urgent {
			s = urgent
		}
		if s == nil || f.usual && !withUsual {
			continue
		}
		wide := s == denied && allHosts[f.Object]
		key := fmt.Sprint(wide, causeOf(f))
		if known[s][key] == nil {
			known[s][key] = &cause{first: f, allHosts: wide}
			s.causes = append(s.causes, known[s][key])
		}
		known[s][key].add(f)
	}
	all := slices.DeleteFunc([]*section{denied, lost, urgent, different},
		func(s *section) bool { return s.causes == nil })
	for _, s := range all {
		slices.SortStableFunc(s.causes, func(a, b *cause) int { return cmp.Compare(b.reach(), a.reach()) })
	}
	return all
}

// rows returns the text of a cause, and below it the objects that have it.
func (c *cause) rows() []string {
	objects := strings.Join(c.objects[:min(len(c.objects), namedObjects)], ", ")
	if more := len(c.objects) - namedObjects; more > 0 {
		objects += fmt.Sprintf(" and %d more", more)
	}
	first := c.first
	if c.ports > 1 {
		first.Field += fmt.Sprintf(" and %d more", c.ports-1)
	}
	text := shortened(first.text(), longestCause) + " (" + shortened(escape.Line(objects), screenWidth) + ")"
	if c.allHosts {
		return wrapped("  all hosts:", text)
	}
	return wrapped(fmt.Sprintf("%5d ", len(c.objects)), text)
}

// wrapped breaks a text into indented rows, of which the first begins with head.
func wrapped(head, text string) []string {
	rows := []string{head}
	for word := range strings.FieldsSeq(text) {
		word = shortened(word, screenWidth-7)
		if len(rows[len(rows)-1])+1+len(word) > screenWidth {
			rows = append(rows, "      ")
		}
		rows[len(rows)-1] += " " + word
	}
	return rows
}

func shortened(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most-3], "") + "..."
}

// usualRows names the defaults that differ.
func (r *Result) usualRows() []string {
	var names []string
	for _, f := range r.Findings {
		if f.usual {
			names = append(names, strings.TrimPrefix(f.Field, "default: "))
		}
	}
	if names == nil {
		return nil
	}
	return wrapped("Defaults that differ, which --report FILE explains:", strings.Join(names, ", "))
}

// reserved returns the rows that a section needs for its title, its first causes, and the count of the others.
func (s *section) reserved() int {
	rows := 0
	for _, c := range s.causes[:min(len(s.causes), s.least)] {
		rows += len(c.rows())
	}
	return 2 + min(rows, s.least)
}

// WriteOverview writes what denies, what is lost and what differs, by cause, with the number of objects that have it.
// It takes at most so many rows, and counts the causes that it leaves out. Only math.MaxInt explains the defaults.
func (r *Result) WriteOverview(to io.Writer, most int) error {
	var rows, usual []string
	if most < math.MaxInt {
		usual = r.usualRows()
	}
	sections := r.sections(usual == nil)
	for i, s := range sections {
		rows = append(rows, s.title)
		reserved := 1 + len(usual)
		for _, later := range sections[i+1:] {
			reserved += later.reserved()
		}
		for j, c := range s.causes {
			more := c.rows()
			if len(rows)+len(more)+reserved > most {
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
