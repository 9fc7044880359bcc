package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// section is a table of findings. Both the text and the Markdown output are rendered from it.
type section struct {
	title   string
	total   int
	columns []string
	rows    [][]string
	// countsRoutes means that the heading counts the distinct routes in the first column, instead of the rows. A route
	// may have several rows.
	countsRoutes bool
}

func (s section) withRouteCount() section {
	s.countsRoutes = true
	return s
}

// heading returns the title, followed by the number of findings or routes.
func (s section) heading() string {
	if !s.countsRoutes {
		return fmt.Sprintf("%s (%d)", s.title, s.total)
	}
	routes := map[string]bool{}
	for _, row := range s.rows {
		routes[row[0]] = true
	}
	if len(s.rows) < s.total {
		return fmt.Sprintf("%s (at least %d)", s.title, len(routes))
	}
	return fmt.Sprintf("%s (%d)", s.title, len(routes))
}

func sectionOf[T any](title string, l List[T], row func(T) []string, columnNames ...string) section {
	s := section{title: title, total: l.Total, columns: columnNames}
	for _, item := range l.Items {
		s.rows = append(s.rows, row(item))
	}
	return s
}

func refusalSection(title string, l List[Refusal]) section {
	return sectionOf(title, l, func(r Refusal) []string {
		return []string{joinNonEmpty(", ", r.Object, r.Part), r.Place, r.Reason + ": " + r.Message}
	}, "object", "file", "why")
}

func (r *Report) invalidSection() section {
	return refusalSection("Invalid manifests", List[Refusal]{len(r.Invalid), r.Invalid})
}

func (r Result) sections() []section {
	return []section{
		sectionOf("Objects that would change", r.Changes, func(c Change) []string {
			return []string{c.Action + " " + c.Object}
		}, "change"),
		refusalSection("Objects that would be refused", r.Refused),
		sectionOf("Routes that would lose protection", r.Protection, func(l Loss) []string {
			return []string{l.Route, l.Lost, l.Request.String()}
		}, "route", "loses", "example").withRouteCount(),
		sectionOf("Other teams' routes that would win or lose", r.Routes, func(c Contest) []string {
			return []string{c.Route, c.Effect + " against " + cmp.Or(c.Against, "no route"), c.Request.String()}
		}, "route", "effect", "example").withRouteCount(),
		sectionOf("Requests that would be answered differently", r.Requests, Difference.row,
			"request", "gateway", "log", "before", "after", "differs"),
		sectionOf("Connections that would close", r.Connections, func(c Closing) []string {
			return []string{c.Gateway + ", port " + c.Port, c.Hosts, c.Why}
		}, "gateway", "hosts", "why"),
	}
}

func (d Difference) row() []string {
	log := ""
	if d.Request.Line > 0 {
		log = fmt.Sprintf("%s, first in line %d", pluralize(d.Count, "request"), d.Request.Line)
	}
	return []string{d.Request.String(), d.Request.Gateway, log, joinNonEmpty(": ", d.Before.Route, d.Before.Text),
		joinNonEmpty(": ", d.After.Route, d.After.Text), strings.Join(d.Settings, ", ")}
}

// joinNonEmpty joins the parts that are not empty.
func joinNonEmpty(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), separator)
}

func pluralize(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// summary returns a sentence that counts the findings of a cluster. It contains no user-supplied text.
func (r Result) summary(replayed bool) string {
	requests := "samples"
	if replayed {
		requests = "requests of the log"
	}
	if r.Counts.Compared == 0 && !replayed {
		return pluralize(r.Changes.Total, "object") + " would change, and no request would be answered differently."
	}
	return fmt.Sprintf("%s would change, and %d of %d %s would be answered differently.",
		pluralize(r.Changes.Total, "object"), r.Counts.Different, r.Counts.Compared, requests)
}

// allNotes returns notes that count the requests whose comparison was uncertain or impossible, followed by r.Notes.
func (r Result) allNotes() (out []string) {
	add := func(n int, text string) {
		if n > 0 {
			out = append(out, pluralize(n, "request")+" "+text)
		}
	}
	add(r.Counts.Inferred, "had no host in the log, and got the hosts whose routes lead to the logged backend. A host "+
		"that the manifests lack may go unnoticed: add host=$host to the log format, or use --host")
	add(r.Counts.Undecided, "could not be compared, because the answer depends on a host, a header, a cookie or a "+
		"backend that the log lacks")
	add(r.Counts.Unserved, "could not be compared, because no Gateway of this cluster has the host")
	add(r.Counts.Diverted, "reached another route than the one that the log names: it has no headers, and routes may "+
		"have changed since")
	return append(out, r.Notes...)
}

// allNotes returns notes on the unreadable lines of the log, followed by the notes on the manifests.
func (r *Report) allNotes() (out []string) {
	if r.Log == nil || r.Log.Unreadable == 0 {
		return r.Notes
	}
	for _, f := range r.Log.Faults {
		lines := strings.ReplaceAll(strings.Trim(fmt.Sprint(f.Lines), "[]"), " ", ", ")
		if f.Count > len(f.Lines) {
			lines += ", ..."
		}
		out = append(out, fmt.Sprintf("%d of %s of the log cannot be read (%s): %s", f.Count,
			pluralize(r.Log.Lines, "line"), f.Reason, lines))
	}
	return append(out, r.Notes...)
}
