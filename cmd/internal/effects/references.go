// SPDX-License-Identifier: Apache-2.0

package effects

import (
	"cmp"
	"regexp"
	"slices"
)

// partPrefix begins each problem of a rule or a listener in a message.
var partPrefix = regexp.MustCompile(`(^|; )(rule \d+|listener \S+): `)

// place matches what may precede a problem, such as the field of a policy.
const place = `^(?:(?:[a-z][^:;]*|ExternalAuth): )*`

// referents has the problems that several objects can have for one cause. If same replaces what a pattern matches, the
// texts about one cause become equal. A local one names its referent without the namespace.
var referents = []struct {
	pattern *regexp.Regexp
	same    string
	local   bool
}{
	{regexp.MustCompile(place + `((?:Service|ServiceImport|XBackend|Secret|EnvoyFleet) \S+/)`), "$1", false},
	{regexp.MustCompile(place + `((?:Secret|ConfigMap|AccessPolicy|RouteFilter) [^/ ]+ (?:it )?does not)`), "$1", true},
	{regexp.MustCompile(place + `(no ReferenceGrant in namespace \S+) allows \S+ of \S+`), "$1", false},
	{regexp.MustCompile(`^(Gateway \S+ does not allow ListenerSets) from namespace \S+`), "$1", false},
	{regexp.MustCompile(`^Gateway (?:or ListenerSet )?(\S+/\S+ does not exist).*`), "parent $1", false},
	{regexp.MustCompile(`^(?:.*: )?(GatewayClass "\S+" does not exist).*`), "$1", false},
	{regexp.MustCompile(`^no Gateway of Fleetgate serves what it applies to`), "$0", false},
}

// foldReferences keeps one finding about what several objects lack: a backend, a Secret, a grant, a parent and so on.
func (l *list) foldReferences() {
	type problem struct{ cluster, text string }
	alike := map[problem][]int{}
	for i, f := range l.findings {
		if text := referenceProblem(f); text != "" && !l.folded[i] {
			p := problem{f.Subject.Cluster, text}
			alike[p] = append(alike[p], i)
		}
	}
	for _, positions := range alike {
		first := slices.MinFunc(positions, func(i, j int) int { // a policy that closes a Gateway says more than a route
			return cmp.Or(l.findings[i].Rank()-l.findings[j].Rank(), l.compare(i, j))
		})
		for _, i := range positions {
			if i != first {
				l.fold(i, first)
			}
		}
	}
}

// referenceProblem returns a text that identifies the only problem of a finding if that is about a referent, and
// otherwise "".
func referenceProblem(f Finding) string {
	if f.closedByGlobal() {
		return f.Message
	}
	parts := slices.Compact(slices.DeleteFunc(partPrefix.Split(f.Message, -1), func(s string) bool { return s == "" }))
	if len(parts) != 1 || f.Reason == "NoEndpoints" { // that finding is about the referent itself
		return ""
	}
	for _, r := range referents {
		if !r.pattern.MatchString(parts[0]) {
			continue
		}
		text := r.pattern.ReplaceAllString(parts[0], r.same)
		if r.local {
			return f.Subject.Namespace + " " + text
		}
		return text
	}
	return ""
}

// foldChildren folds the ListenerSets of a Gateway that is not accepted, and the routes of a ListenerSet that is
// refused, into the first finding about their parent.
func (l *list) foldChildren() {
	type echo struct{ cluster, message string }
	parents := map[echo]int{}
	for i, f := range slices.Backward(l.findings) {
		switch o := f.Subject; {
		case l.folded[i]:
		case o.Kind == "Gateway":
			parents[echo{o.Cluster, "Gateway " + o.Namespace + "/" + o.Name + " is not accepted; see its conditions"}] = i
		case o.Kind == "ListenerSet":
			parents[echo{o.Cluster, "ListenerSet " + o.Namespace + "/" + o.Name + ": " + f.Message}] = i
		}
	}
	for i, f := range l.findings {
		if cause, ok := parents[echo{f.Subject.Cluster, f.Message}]; ok {
			l.fold(i, cause)
		}
	}
}
