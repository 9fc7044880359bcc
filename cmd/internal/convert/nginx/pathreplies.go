// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"regexp"
	"slices"
	"strings"
)

// pathReply is a redirect or a direct response with which a snippet answers exactly one path.
type pathReply struct {
	path       string
	localReply []filter
}

// uriCondition matches a comparison of the path without its query, and captures the operator and the operand.
var uriCondition = regexp.MustCompile(`^\( ?\$uri ([=~]) (\S+) ?\)$`)

// conditionalReply returns the one path to which an `if` or a `rewrite` applies, or "". It also returns the equivalent
// directive without the condition.
func conditionalReply(d directive) (path string, reply directive) {
	if d.name == "rewrite" && len(d.args) == 3 && d.block == nil {
		return anchoredLiteral(d.args[0]), directive{name: d.name, args: []string{"^", d.args[1], d.args[2]}}
	}
	switch m := uriCondition.FindStringSubmatch(strings.Join(d.args, " ")); {
	case d.name != "if" || m == nil || len(d.block) != 1 ||
		!slices.Contains([]string{"return", "rewrite"}, d.block[0].name):
		return "", directive{}
	case m[1] == "~":
		return anchoredLiteral(m[2]), d.block[0]
	default:
		return m[2], d.block[0]
	}
}

// readPathReply converts a directive at the top of an Ingress's snippet. It returns false unless the directive only
// answers the requests for one path.
func (s *snippet) readPathReply(d directive) bool {
	path, reply := conditionalReply(d)
	if !strings.HasPrefix(path, "/") || !unreservedPath.MatchString(path) || !plainPathRegexp.MatchString(path) ||
		s.source == s.source.configMap() || s.declaredLocation.path != "" || s.optionsReply != nil {
		return false
	}
	inner := snippet{source: s.source, sourceKey: s.sourceKey, pendingVerdicts: s.pendingVerdicts,
		declaredLocation: snippetLocation{modifier: "=", path: path}}
	if inner.read([]directive{reply}, inLocation) != nil || inner.localReply == nil {
		return false
	}
	if s.localReply == nil && s.replyStatus == 0 { // Otherwise an earlier directive answers all paths.
		s.pathReplies = append(s.pathReplies, pathReply{path, inner.localReply})
	}
	return true
}

// addPathReplies adds a location for each path that a snippet answers. The locations' matches must already be set. A
// server-snippet answers before nginx chooses a location. A configuration-snippet answers only in the locations of its
// Ingress.
func (s *server) addPathReplies() {
	if ing := s.oldestIngressWith("server-snippet"); ing != nil {
		for _, reply := range ing.serverSnippet.pathReplies {
			if chosen := s.locationFor(reply.path); chosen == nil || !chosen.isPathReply {
				s.addPathReply(ing, reply).fromSnippet = true
			}
		}
	}
	for i, ing := range s.ingresses {
		for _, reply := range ing.snippets[0].pathReplies {
			// The paths that no location covers get the annotations of the host's oldest Ingress.
			if chosen := s.locationFor(reply.path); chosen == nil && i == 0 && s.host != "" ||
				chosen != nil && chosen.ingress == ing && (chosen.backend != nil || chosen.isDefaultReply) {
				s.addPathReply(ing, reply)
			}
		}
	}
}

// addPathReply adds an exact location, in place of any other for the same path.
func (s *server) addPathReply(ing *ingress, reply pathReply) *location {
	if old := s.locationFor(reply.path); old != nil && old.match["type"] == "Exact" {
		isOld := func(l *location) bool { return l == old }
		s.locations = slices.DeleteFunc(s.locations, isOld)
		s.locationsOf[old.ingress] = slices.DeleteFunc(s.locationsOf[old.ingress], isOld)
	}
	l := &location{locationKey: locationKey{reply.path, true}, ingress: ing, originalPath: reply.path,
		match: pathMatch("Exact", reply.path), localReply: reply.localReply, isPathReply: true}
	s.locations, s.locationsOf[ing] = append(s.locations, l), append(s.locationsOf[ing], l)
	return l
}

// locationFor returns the location that matches a path, or nil.
func (s *server) locationFor(path string) *location {
	for _, kind := range []string{"Exact", "RegularExpression", "PathPrefix"} {
		for _, l := range s.locations {
			if l.match["type"] == kind && matchesPath(kind, l.match["value"].(string), path) {
				return l
			}
		}
	}
	return nil
}

func matchesPath(kind, value, path string) bool {
	switch kind {
	case "Exact":
		return path == value
	case "PathPrefix":
		return strings.HasPrefix(path+"/", strings.TrimSuffix(value, "/")+"/")
	}
	matches, _ := regexp.MatchString("^(?:"+value+")$", path) // The converter writes only valid expressions.
	return matches
}
