package dev

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// screen shows the state of an installation. In a terminal it redraws one block in place. Elsewhere it prints the block
// once, and then a line for each change.
type screen struct {
	out      io.Writer
	now      func() time.Time
	live     bool // redraw in place
	width    int
	lines    int // height of the block on the screen
	shown    string
	last     *api.View
	findings []string // the lines about the findings of last
	notes    []string // newest last
	fixed    []string // lines about files and commands
}

const keptNotes = 5

func newScreen(out io.Writer) *screen {
	s := &screen{out: escape.Writer(out), now: time.Now, width: 200}
	f, ok := escape.Exact(out).(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) || os.Getenv("TERM") == "dumb" || os.Getenv("CI") != "" {
		return s
	}
	s.live = true
	if w, _, err := term.GetSize(int(f.Fd())); err == nil && w > 20 {
		s.width = w
	}
	return s
}

// note prints an event.
func (s *screen) note(text string) {
	if !s.live {
		_, _ = fmt.Fprintf(s.out, "%s  %s\n", s.now().Format(time.TimeOnly), text)
		return
	}
	if s.last == nil {
		_, _ = fmt.Fprintln(s.out, text)
		return
	}
	s.notes = append(s.notes, s.now().Format(time.TimeOnly)+"  "+text)
	if len(s.notes) > keptNotes {
		s.notes = s.notes[len(s.notes)-keptNotes:]
	}
	s.draw(*s.last)
}

// show displays a newer view.
func (s *screen) show(v api.View) {
	// This takes no time if the client has returned its last view again, because the two share their lists.
	changed := s.last == nil || !reflect.DeepEqual(*s.last, v)
	if changed && (s.live || s.last == nil) {
		s.findings = trouble(v)
	}
	switch {
	case s.live:
		s.draw(v)
	case s.last == nil:
		_, _ = fmt.Fprint(s.out, "\n", s.block(v), "\n")
	case changed:
		for _, line := range changes(*s.last, v) {
			s.note(line)
		}
	}
	s.last = &v
}

func (s *screen) draw(v api.View) {
	block := clip(escape.Text(s.block(v)), s.width)
	if block == s.shown {
		return
	}
	if s.lines > 0 {
		_, _ = fmt.Fprintf(escape.Exact(s.out), "\x1b[%dA\x1b[J", s.lines)
	}
	_, _ = fmt.Fprint(s.out, block)
	s.shown, s.lines = block, strings.Count(block, "\n")
}

// clip truncates lines that would wrap, since draw counts each line as one row.
func clip(block string, width int) string {
	lines := strings.Split(block, "\n")
	for i, l := range lines {
		if r := []rune(l); len(r) >= width {
			lines[i] = string(r[:width-1])
		}
	}
	return strings.Join(lines, "\n")
}

// block returns the whole content of the screen.
func (s *screen) block(v api.View) string {
	var b strings.Builder
	parts := []*table.Table{replicaTable(v), gatewayTable(v, s.now()), proxyTable(v)}
	for _, t := range parts {
		if t.Len() > 0 {
			_ = t.Write(&b, false)
			b.WriteString("\n")
		}
	}
	for _, line := range s.findings {
		b.WriteString(line + "\n")
	}
	for _, n := range s.notes {
		b.WriteString(n + "\n")
	}
	if len(s.notes) > 0 {
		b.WriteString("\n")
	}
	b.WriteString(strings.Join(s.fixed, "\n") + "\n")
	return b.String()
}

func replicaTable(v api.View) *table.Table {
	t := &table.Table{Head: []string{"REPLICA", "ROLE", "APPLIED", "SHARDS", "PROXIES", "ADMIN"}}
	for _, r := range v.Replicas {
		t.Add([]string{r.ID, r.Role, fmt.Sprint(r.Applied), fmt.Sprint(r.Shards), fmt.Sprint(r.Proxies), r.Admin})
	}
	return t
}

func gatewayTable(v api.View, now time.Time) *table.Table {
	t := &table.Table{Head: []string{"NAME", "CLASS", "ADDRESS", "PROGRAMMED", "AGE"}}
	for _, g := range v.Gateways {
		t.Add([]string{g.Name, g.Class, strings.Join(g.Addresses, ","), cmp.Or(g.Programmed, "Unknown"),
			table.Age(now, g.Created)})
	}
	return t
}

func proxyTable(v api.View) *table.Table {
	t := &table.Table{Head: []string{"PROXY", "FLEET", "STATE", "ACKED", "REPLICA"}}
	for _, p := range v.Proxies {
		state, _ := api.ProxyState(p)
		t.Add([]string{p.Proxy, p.Fleet, state, fmt.Sprint(p.Acked), cmp.Or(p.Replica, "<none>")})
	}
	return t
}

// trouble returns lines about findings that need attention.
func trouble(v api.View) []string {
	r := api.Summarize(v)
	if r.Healthy {
		return nil
	}
	out := make([]string, 0, len(r.Findings)+1)
	for _, f := range r.Findings {
		out = append(out, "! "+f)
	}
	const most = 8
	if len(out) > most {
		out = append(out[:most], fmt.Sprintf("! and %d more: fleetgate status", len(r.Findings)-most))
	}
	return append(out, "")
}

// changes returns lines that describe the difference between two views.
func changes(old, v api.View) []string {
	var out []string
	if v.Leader != old.Leader {
		out = append(out, "leader: "+cmp.Or(v.Leader, "<none>"))
	}
	for _, g := range v.Gateways {
		name := g.Namespace + "/" + g.Name
		if before := findGateway(old, g); before == nil || before.Programmed != g.Programmed ||
			before.Message != g.Message {
			out = append(out, fmt.Sprintf("gateway %s: programmed %s: %s", name, cmp.Or(g.Programmed, "Unknown"),
				g.Message))
		}
	}
	for _, g := range old.Gateways {
		if findGateway(v, g) == nil {
			out = append(out, fmt.Sprintf("gateway %s/%s: gone", g.Namespace, g.Name))
		}
	}
	out = append(out, proxyChanges(old, v)...)
	return append(out, newFindings(old, v)...)
}

func findGateway(v api.View, g api.Gateway) *api.Gateway {
	for i, c := range v.Gateways {
		if c.Cluster == g.Cluster && c.Namespace == g.Namespace && c.Name == g.Name {
			return &v.Gateways[i]
		}
	}
	return nil
}

func proxyChanges(old, v api.View) []string {
	before := map[string]string{}
	for _, p := range old.Proxies {
		state, _ := api.ProxyState(p)
		before[p.Fleet+" "+p.Proxy] = fmt.Sprint(state, p.Acked)
	}
	var out []string
	for _, p := range v.Proxies {
		state, why := api.ProxyState(p)
		if before[p.Fleet+" "+p.Proxy] == fmt.Sprint(state, p.Acked) {
			continue
		}
		line := fmt.Sprintf("proxy %s: %s, ACKed %d", p.Proxy, state, p.Acked)
		if why != "" {
			line += ": " + why
		}
		out = append(out, line)
	}
	return out
}

// newFindings returns the findings of v that old does not have. It leaves out those about Gateways and proxies, whose
// changes have lines of their own.
func newFindings(old, v api.View) []string {
	before := map[string]bool{}
	own := api.View{Leader: "any", Knowledge: api.Knowledge{Time: v.Knowledge.Time}, Gateways: v.Gateways,
		Proxies: v.Proxies}
	ownFindings := api.Summarize(own).Findings
	for _, f := range append(api.Summarize(old).Findings, ownFindings...) {
		before[f] = true
	}
	var out []string
	for _, f := range api.Summarize(v).Findings {
		extendsOwn := func(shorter string) bool { return strings.HasPrefix(f, shorter) } // It also names its effects.
		if !before[f] && !slices.ContainsFunc(ownFindings, extendsOwn) {
			out = append(out, f)
		}
	}
	return out
}
