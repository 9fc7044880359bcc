// SPDX-License-Identifier: Apache-2.0

// Package effects folds the findings that only repeat another one into that one. A broken AccessPolicy shows in the
// conditions of all that it closes, and a deleted Service in those of all its routes, so one mistake would fill a list
// of problems.
//
// It reads the messages of conditions, because records have no field for a cause. A message that it does not understand
// in full remains a finding.
package effects

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Object is the subject of a finding.
type Object struct{ Cluster, Kind, Namespace, Name string }

// Finding is a problem of an object, with the whole message of its condition.
type Finding struct {
	Subject         Object
	Reason, Message string
}

// Fold returns the items that are not mere effects of others, in their order. read returns the finding of an item. A
// cause is replaced by what amend returns for it, for its effects, and for a text to append to its message. That text
// names the first of the effects.
func Fold[T any](all []T, read func(T) Finding, amend func(cause T, effects []T, text string) T) (out []T) {
	l := list{folded: make([]bool, len(all)), effects: map[int][]int{}}
	for _, item := range all {
		l.findings = append(l.findings, read(item))
	}
	l.foldClosed()
	l.foldChildren()
	l.foldReferences()
	for i, item := range all {
		if l.folded[i] {
			continue
		}
		if positions := l.effectsOf(i); positions != nil {
			var effects []T
			for _, at := range positions {
				effects = append(effects, all[at])
			}
			item = amend(item, effects, l.describe(i, positions))
		}
		out = append(out, item)
	}
	return out
}

// list has findings, and by their positions what has been found out about them.
type list struct {
	findings []Finding
	folded   []bool
	effects  map[int][]int
}

func (l *list) fold(effect, cause int) {
	l.folded[effect], l.effects[cause] = true, append(l.effects[cause], effect)
}

// effectsOf returns the findings about other objects that were folded into a cause, sorted, and then theirs.
func (l *list) effectsOf(cause int) (out []int) {
	seen := map[int]bool{cause: true}
	for level := []int{cause}; level != nil; {
		var next []int
		for _, i := range level {
			for _, effect := range l.effects[i] {
				if !seen[effect] {
					next, seen[effect] = append(next, effect), true
				}
			}
		}
		slices.SortFunc(next, l.compare)
		for _, i := range next {
			if l.findings[i].Subject != l.findings[cause].Subject {
				out = append(out, i)
			}
		}
		level = next
	}
	return out
}

// compare orders Gateways first, then ListenerSets, routes and policies.
func (l *list) compare(i, j int) int {
	rank := func(o Object) int {
		return slices.IndexFunc([]string{"Gateway", "ListenerSet", "Route", ""},
			func(kind string) bool { return strings.HasSuffix(o.Kind, kind) })
	}
	a, b := l.findings[i].Subject, l.findings[j].Subject
	return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name),
		cmp.Compare(a.Kind, b.Kind), i-j)
}

// describe returns the text that names the effects of a cause.
func (l *list) describe(cause int, effects []int) string {
	objects := map[Object]bool{}
	for _, i := range effects {
		objects[l.findings[i].Subject] = true
	}
	first, does, more := l.findings[effects[0]].Subject, "also affects", " and"
	closed := slices.IndexFunc(effects, func(i int) bool {
		return IsClosed(l.findings[i].Reason) && slices.Contains(l.effects[cause], i)
	})
	if l.findings[cause].Subject.Kind == "AccessPolicy" && closed >= 0 {
		first, does, more = l.findings[effects[closed]].Subject, "closes", ", and affects"
	}
	text := fmt.Sprintf("; it %s %s %s/%s", does, first.Kind, first.Namespace, first.Name)
	if n := len(objects) - 1; n > 0 {
		text += fmt.Sprintf("%s %d more", more, n)
	}
	return text
}

// reach has the ranks of the kinds of subjects that are not 0.
var reach = map[string]int{"Group": -4, "Gateway": -3, "Secret": -2, "AccessPolicy": -1, "Cluster": 1, "Replica": 2,
	"Proxy": 3}

// Rank orders findings by how much they affect, the most first. It is positive for those that let no request fail by
// themselves, such as a cluster that is not being read.
func (f Finding) Rank() int {
	unused := f.Reason == "TargetNotFound" && !strings.Contains(f.Message, "; it closes ")
	if unused || f.Reason == "InvalidParameters" && !f.closedByGlobal() { // the Envoys of a Gateway stay as they are
		return 1
	}
	return reach[f.Subject.Kind]
}

// closedByGlobal reports whether a finding is about a route that a global policy closes, for lack of addresses.
func (f Finding) closedByGlobal() bool {
	return f.Reason == "InvalidParameters" && strings.HasSuffix(f.Subject.Kind, "Route")
}
