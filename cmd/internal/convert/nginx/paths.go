package nginx

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

func pathMatch(kind, value string) Map { return Map{"type": kind, "value": value} }

// plainPathRegexp matches paths that the Gateway API accepts in Exact and PathPrefix matches. It is slightly stricter
// than the API.
var plainPathRegexp = regexp.MustCompile(`^(/(\.?[-A-Za-z0-9_~!$&'()*+,;=:@][-A-Za-z0-9._~!$&'()*+,;=:@]*))*/?$`)

// escapePath percent-encodes a path as clients send it. This is needed because nginx matches the decoded path, whereas
// Envoy matches the encoded one.
func escapePath(path string) string {
	if plainPathRegexp.MatchString(path) {
		return path
	}
	return (&url.URL{Path: path}).EscapedPath()
}

// orderLocations sorts the locations in the order in which nginx tries them: first the regular expressions from
// snippets, then the other paths from longest to shortest. It gives each location a path match that makes Fleetgate
// keep this order.
func (s *server) orderLocations() {
	slices.SortStableFunc(s.locations, func(a, b *location) int {
		switch {
		case a.triedFirst && b.triedFirst:
			return 0
		case a.triedFirst:
			return -1
		case b.triedFirst:
			return 1
		}
		return cmp.Or(cmp.Compare(len(b.path), len(a.path)), strings.Compare(b.path, a.path))
	})
	// If one prefix must become a regular expression, convert all of them. Fleetgate tries regular expressions before
	// prefixes, so a single converted prefix would win over longer prefixes.
	textual := slices.ContainsFunc(s.locations, func(l *location) bool {
		return !l.exact && (l.fromSnippet || !strings.HasSuffix(l.path, "/") || !plainPathRegexp.MatchString(l.path))
	})
	for _, l := range s.locations {
		if l.match == nil {
			l.match = s.pathMatchOf(l, textual)
		}
		if l.match != nil {
			s.locationsOf[l.ingress] = append(s.locationsOf[l.ingress], l)
		}
	}
	s.padRegexMatchesToKeepOrder()
}

func (s *server) pathMatchOf(l *location, prefixesAsRegex bool) Map {
	switch {
	case l.path == "/" && (!l.exact || s.usesRegex):
		return pathMatch("PathPrefix", "/")
	case s.usesRegex:
		return s.regexMatchOf(l)
	case l.exact && !plainPathRegexp.MatchString(l.path):
		return pathMatch("RegularExpression", regexp.QuoteMeta(escapePath(l.path)))
	case l.exact && !prefixesAsRegex && s.prefixSibling(l) != nil:
		return nil
	case l.exact:
		return pathMatch("Exact", l.path)
	}
	bare := strings.TrimSuffix(l.path, "/")
	_, taken := s.locationsByKey[locationKey{path: bare}]
	// nginx redirects /a to /a/, so make the match for /a/ cover /a too. Otherwise a request for /a could fall through
	// to an unprotected route.
	redirects := strings.HasSuffix(l.originalPath, "/") && !taken && !l.fromSnippet
	if redirects {
		l.ingress.notes.Different("path "+s.host+l.originalPath, "it also serves "+bare+", which nginx redirects to it")
	}
	switch {
	case prefixesAsRegex && redirects:
		return pathMatch("RegularExpression", regexp.QuoteMeta(escapePath(bare))+"(/.*)?")
	case prefixesAsRegex:
		return pathMatch("RegularExpression", regexp.QuoteMeta(escapePath(l.path))+".*")
	}
	return pathMatch("PathPrefix", bare)
}

// regexMatchOf returns the path match that is equivalent to nginx's `location ~* "^PATH"`.
func (s *server) regexMatchOf(l *location) Map {
	where := "path " + s.host + l.originalPath
	if !l.ingress.isSet("use-regex") && !l.ingress.isSet("rewrite-target") {
		l.ingress.notes.Record(where, verdictBySupport[supportExact],
			"it is a regular expression, as another Ingress of the host demands")
	}
	pattern, ok := wholePathPattern(l.path)
	if !ok {
		l.ingress.deny(where, "RE2 cannot read this expression. Write one without lookaheads and back references; "+
			"until then, the match covers all that begins like it")
		pattern = "(?i)" + regexp.QuoteMeta(escapePath(literalPrefix(l.path))) + ".*"
	}
	return pathMatch("RegularExpression", pattern)
}

// wholePathPattern converts an nginx location pattern, which is anchored at the start and ignores case, to an RE2
// pattern that matches the whole request path.
func wholePathPattern(path string) (_ string, ok bool) {
	path = strings.ReplaceAll(strings.TrimPrefix(path, "^"), " ", "%20")
	if _, err := regexp.Compile(path); err != nil || strings.ContainsFunc(path, func(r rune) bool { return r > '~' }) {
		return "", false
	}
	if branches := splitAlternatives(path); len(branches) > 1 { // the ^ anchors only the first alternative
		return "(?i)(?:" + strings.Join(branches, "|.*") + ").*", true
	}
	return "(?i)" + path + ".*", true
}

// splitAlternatives splits a regular expression at each | that is outside groups and character classes.
func splitAlternatives(pattern string) (branches []string) {
	depth, begin, inClass := 0, 0, false
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case c == '\\':
			i++
		case c == '[' || c == ']':
			inClass = c == '['
		case inClass:
		case c == '(':
			depth++
		case c == ')':
			depth--
		case c == '|' && depth == 0:
			branches, begin = append(branches, pattern[begin:i]), i+1
		}
	}
	return append(branches, pattern[begin:])
}

// literalPrefix returns a string with which every match of a regular expression begins. It works even if RE2 cannot
// parse the expression.
func literalPrefix(pattern string) string {
	pattern = strings.TrimPrefix(pattern, "^")
	end := strings.IndexAny(pattern, `\.+*?()[]{}^$`)
	switch {
	case len(splitAlternatives(pattern)) > 1:
		return ""
	case end < 0:
		return pattern
	case end > 0 && strings.ContainsRune("*?{", rune(pattern[end])):
		return pattern[:end-1]
	}
	return pattern[:end]
}

// padRegexMatchesToKeepOrder pads the regular expression path matches with empty groups, so that Fleetgate, which tries
// the longest expression first, tries them in the order of s.locations. If overlapping paths belong to different
// Ingresses, the earlier expression is made strictly longer, because the older route would win a tie.
func (s *server) padRegexMatchesToKeepOrder() {
	var next *location
	for _, l := range slices.Backward(s.locations) {
		if l.match["type"] != "RegularExpression" {
			continue
		}
		if next != nil {
			pattern, need := l.match["value"].(string), len(next.match["value"].(string))
			if l.triedFirst || l.ingress != next.ingress && s.mayOverlap(l, next) {
				need++
			}
			l.match["value"] = pattern + strings.Repeat("(?:)", max(0, need-len(pattern)+3)/4)
		}
		next = l
	}
}

func (s *server) mayOverlap(a, b *location) bool {
	x, y := a.path, b.path
	if s.usesRegex {
		x, y = strings.ToLower(literalPrefix(x)), strings.ToLower(literalPrefix(y))
	}
	return strings.HasPrefix(x, y) || strings.HasPrefix(y, x)
}

var (
	captureGroupRefRegexp = regexp.MustCompile(`\$([1-9])`)
	// validReplacement matches the replacement paths that filters support, with ${N} for capture groups.
	validReplacement = regexp.MustCompile(`^/([-A-Za-z0-9/._~!&'()*+,;=:@]|%[0-9A-Fa-f]{2}|\$\{[1-9]\})*$`)
)

// convertPathRewrite converts nginx's `rewrite PATH TARGET`, which replaces the whole path. It returns a RouteFilter if
// the target uses capture groups, and the fixed new path otherwise.
func convertPathRewrite(path, target string) (fixed string, regexFilter *filter, ok bool) {
	pattern, ok := wholePathPattern(path)
	compiled, err := regexp.Compile(pattern)
	if !ok || err != nil {
		return "", nil, false
	}
	target = captureGroupRefRegexp.ReplaceAllStringFunc(target, func(ref string) string {
		if n, _ := strconv.Atoi(ref[1:]); n > compiled.NumSubexp() {
			return "" // as in nginx, a missing group is empty
		}
		return "${" + ref[1:] + "}"
	})
	if strings.HasPrefix(target, "${") {
		pattern, target = moveSlashOutOfGroup(pattern, target)
	}
	switch {
	case !validReplacement.MatchString(target):
		return "", nil, false
	case !strings.Contains(target, "$"):
		return target, nil, true
	}
	return "", new(regexRewrite("rewrite", pattern, target)), true
}

// slashGroupRegexp matches a regular expression whose only group begins with a slash and captures the rest of the path.
var slashGroupRegexp = regexp.MustCompile(`^(\(\?i\)[^()]*)\(/(\??)(\.[*+])\)\$?\.\*$`)

// moveSlashOutOfGroup moves the leading slash of a pattern's capture group to the start of the target. A RouteFilter
// requires the target to begin with a slash.
func moveSlashOutOfGroup(pattern, target string) (_, _ string) {
	if m := slashGroupRegexp.FindStringSubmatch(pattern); m != nil {
		return m[1] + "/" + m[2] + "(" + m[3] + ")", "/" + target
	}
	return pattern, target
}
