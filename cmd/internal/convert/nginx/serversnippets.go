package nginx

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// snippetLocation is a location that a server-snippet declares. It answers by itself.
type snippetLocation struct {
	modifier, path string
	answer         []filter
	response       edits
}

// unreserved matches the characters that Envoy decodes in a path, and the slash, which it does not pass on encoded. A
// client could encode any other character, and so get past a location that nginx finds in the decoded path.
var unreserved = regexp.MustCompile(`^[-A-Za-z0-9._~/]*$`)

func (s *snippet) readLocation(d directive) error {
	if len(d.args) == 0 || len(d.args) > 2 {
		return errSyntax
	}
	l := snippetLocation{path: d.args[len(d.args)-1]}
	if len(d.args) == 2 {
		l.modifier = d.args[0]
	} else if i := slices.IndexFunc(modifiers, func(m string) bool { return strings.HasPrefix(l.path, m) }); i >= 0 {
		l.modifier, l.path = modifiers[i], l.path[len(modifiers[i]):]
	}
	inner := snippet{from: s.from, key: s.key, findings: s.findings, declared: l}
	if err := inner.read(d.block, inOwnLocation); err != nil {
		return err
	}
	if inner.answer == nil {
		inner.answer = []filter{respond("not-found", 404)}
		s.note(convert.Different, "a location without proxy_pass reaches no backend, and nginx looks for a file. It "+
			"answers 404: remove it if that was not meant")
	}
	l.answer, l.response = inner.answer, inner.response
	if !l.isConverted() || slices.ContainsFunc(s.locations, l.conflicts) {
		return errors.New("it has a location whose path a route cannot match in the same way")
	}
	s.locations = append(s.locations, l)
	return nil
}

// modifiers are those that need no space before the path.
var modifiers = []string{"=", "~*", "~"}

func (l snippetLocation) isExpression() bool { return l.modifier == "~" || l.modifier == "~*" }

func (l snippetLocation) isConverted() bool {
	if l.isExpression() {
		tree, err := syntax.Parse(l.path, syntax.Perl)
		return err == nil && !needsDecoding(tree)
	}
	return slices.Contains([]string{"", "=", "^~"}, l.modifier) && strings.HasPrefix(l.path, "/") &&
		unreserved.MatchString(l.path) && plainPath.MatchString(l.path)
}

// conflicts reports whether one location keeps expressions from being tried, and the other is one.
func (l snippetLocation) conflicts(other snippetLocation) bool {
	return l.modifier == "^~" && other.isExpression() || other.modifier == "^~" && l.isExpression()
}

// needsDecoding reports whether an expression asks for a character that stays encoded. A class with the percent sign,
// such as [^/], takes the encoded form too.
func needsDecoding(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpLiteral:
		return !unreserved.MatchString(string(re.Rune))
	case syntax.OpCharClass:
		var listed []rune
		for bounds := range slices.Chunk(re.Rune, 2) {
			if bounds[0] <= '%' && '%' <= bounds[1] {
				return false
			}
			for r := bounds[0]; r <= min(bounds[1], '~'+1); r++ {
				listed = append(listed, r)
			}
		}
		return len(listed) == 0 || !unreserved.MatchString(string(listed))
	default:
		return slices.ContainsFunc(re.Sub, needsDecoding)
	}
}

// pattern returns an expression for the whole path.
func (l snippetLocation) pattern() string {
	flags := map[string]string{"~*": "(?i)"}[l.modifier]
	switch rest, anchored := strings.CutPrefix(l.path, "^"); {
	case !l.isExpression():
		return regexp.QuoteMeta(l.path) + ".*"
	case anchored && len(alternatives(rest)) == 1:
		return flags + rest + ".*"
	}
	return flags + ".*(?:" + l.path + ").*"
}

// addSnippets applies the server-snippet of the oldest Ingress that has one, and then that of the ConfigMap.
func (s *server) addSnippets(global snippet) {
	owner := s.ingresses[0]
	all := []snippet{global}
	if first := s.first("server-snippet"); first != nil {
		owner, all = first, []snippet{first.serverSnippet, global}
		s.reportOtherSnippets(first)
	}
	for _, one := range all {
		s.response = append(s.response, one.response...)
	}
	for _, one := range all {
		if one.answer != nil { // nginx answers before it looks for a location
			root := &location{locationKey: locationKey{path: "/"}, ingress: owner, written: "/", answer: one.answer,
				inSnippet: true}
			s.locations, s.byKey = []*location{root}, map[locationKey]*location{root.locationKey: root}
			return
		}
	}
	for _, one := range all {
		for _, l := range one.locations {
			s.addSnippetLocation(owner, one, l)
		}
	}
}

func (s *server) reportOtherSnippets(first *ingress) {
	for _, ing := range s.ingresses {
		switch {
		case !ing.own("server-snippet") || ing.values["server-snippet"] == first.values["server-snippet"]:
		case ing.ageUnknown(first):
			ing.deny("server-snippet", first.object.String()+" has another one for "+s.host+", and the older one is "+
				"unknown. Remove one, or convert the cluster")
		default:
			ing.ignore("server-snippet", s.host+" has the snippet of "+first.object.String())
		}
	}
}

func (s *server) addSnippetLocation(owner *ingress, of snippet, declared snippetLocation) {
	l := &location{locationKey: locationKey{declared.path, declared.modifier == "="}, ingress: owner,
		written: declared.path, answer: declared.answer, response: declared.response, inSnippet: true}
	switch {
	case declared.isExpression() || declared.modifier == "^~" && s.regex:
		l.first, l.match = true, pathMatch("RegularExpression", declared.pattern())
	case s.regex && l.exact:
		l.match = pathMatch("Exact", l.path)
	case s.regex:
		of.from.judge(of.key, convert.NoEffect, "nginx never chooses its location "+l.path+" on "+s.host+
			", whose paths are expressions")
		return
	case s.byKey[l.locationKey] != nil:
		owner.deny("server-snippet", "its location "+l.path+" is also a path of "+s.host+", which nginx refuses. "+
			"Remove one")
		return
	default:
		s.byKey[l.locationKey] = l
	}
	s.locations = append(s.locations, l)
}

// answersBySnippet reports whether a snippet may keep requests from a backend of the host.
func (s *server) answersBySnippet() bool {
	return slices.ContainsFunc(s.locations, func(l *location) bool {
		return l.inSnippet || l.ingress.snippetAnswer() != nil
	})
}
