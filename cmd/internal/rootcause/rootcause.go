// SPDX-License-Identifier: Apache-2.0

// Package rootcause groups findings by their cause. A broken AccessPolicy shows in the conditions of all that it
// closes, and a deleted Service in the conditions of all its routes, so one mistake would fill a list of problems.
//
// It reads only codes and causes. A finding without them stays as it is, as most do below format.Causes.
package rootcause

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Object is the subject of a finding.
type Object struct{ Cluster, Kind, Namespace, Name string }

// Finding is a problem of an object.
type Finding struct {
	Subject      Object
	Reason, Code string
	Cause        record.Cause
}

func (f Finding) causeObject() Object {
	return Object{f.Subject.Cluster, f.Cause.Kind, f.Cause.Namespace, f.Cause.Name}
}

// IsClosed reports whether the reason of a condition means that an AccessPolicy cannot be enforced, so that all
// requests are denied.
func IsClosed(reason string) bool {
	return reason == "InvalidPolicy" || reason == record.ReasonNotEnforced
}

// IsSecondary reports whether a code means that the cause has a finding of its own, which says what to do.
func IsSecondary(code string) bool {
	return slices.Contains([]string{record.CodePolicyInvalid, record.CodeSectionNotFound, record.CodeListenerClosed,
		record.CodeParentNotAccepted}, code)
}

// Fold returns one item for each cause, in their order. read returns the finding of an item. An item that stands for
// the findings of other objects is replaced by what amend returns for it, for those effects, and for a text to append
// to its message. That text names the first of the effects.
func Fold[T any](all []T, read func(T) Finding, amend func(cause T, effects []T, text string) T) (out []T) {
	l := list{findings: make([]Finding, 0, len(all)), folded: make([]bool, len(all)), effects: map[int][]int{}}
	for _, item := range all {
		l.findings = append(l.findings, read(item))
	}
	l.foldSecondary()
	l.foldSameCause()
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

// list has findings, and by their positions which of them are effects of which.
type list struct {
	findings []Finding
	folded   []bool
	effects  map[int][]int
}

func (l *list) fold(effect, cause int) {
	l.folded[effect], l.effects[cause] = true, append(l.effects[cause], effect)
}

// foldSecondary folds findings into the first finding about their cause. The routes of a closed listener are left out
// without being counted, because the owner of the listener stands for them.
func (l *list) foldSecondary() {
	causes := map[Object]bool{} // Only these are indexed, since a long list may have few secondary findings.
	for _, f := range l.findings {
		if IsSecondary(f.Code) {
			causes[f.causeObject()] = true
		}
	}
	troubled, first, ofSection := map[Object]bool{}, map[Object]int{}, map[Object]int{}
	for i, f := range slices.Backward(l.findings) {
		if !causes[f.Subject] {
			continue
		}
		troubled[f.Subject] = true
		if !IsClosed(f.Reason) {
			first[f.Subject] = i
		}
		if f.Code == record.CodeSectionNotFound {
			ofSection[f.Subject] = i
		}
	}
	for i, f := range l.findings {
		cause := f.causeObject()
		at, found := first[cause]
		if f.Code == record.CodeSectionNotFound { // Another finding about the policy would not say what to correct.
			at, found = ofSection[cause]
		}
		switch {
		case !IsSecondary(f.Code) || f.Cause == record.Cause{}:
		case f.Code == record.CodeListenerClosed:
			l.folded[i] = troubled[cause]
		case found:
			l.fold(i, at)
		}
	}
}

// foldSameCause keeps one finding about what several objects lack: a backend, a Secret, a grant, a parent and so on.
func (l *list) foldSameCause() {
	type key struct {
		cluster, code string
		cause         record.Cause
	}
	alike := map[key][]int{}
	for i, f := range l.findings {
		if !IsSecondary(f.Code) && (f.Cause != record.Cause{} || f.Code == record.CodeTargetNotServed) {
			k := key{f.Subject.Cluster, f.Code, f.Cause}
			alike[k] = append(alike[k], i)
		}
	}
	for _, positions := range alike {
		first := slices.MinFunc(positions, func(i, j int) int { // A policy that closes a Gateway says more than a route.
			return cmp.Or(l.findings[i].Rank()-l.findings[j].Rank(), l.compare(i, j))
		})
		for _, i := range positions {
			if i != first {
				l.fold(i, first)
			}
		}
	}
}

// effectsOf returns the findings about other objects that were folded into a cause, sorted, and then their effects.
func (l *list) effectsOf(cause int) (out []int) {
	for level := l.effects[cause]; level != nil; {
		var next []int
		for _, i := range slices.SortedFunc(slices.Values(level), l.compare) {
			if l.findings[i].Subject != l.findings[cause].Subject {
				out = append(out, i)
			}
			next = append(next, l.effects[i]...)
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
	if l.findings[cause].Subject.Kind == record.AccessPolicy && closed >= 0 {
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

// Rank orders findings by how much they affect, the most first. It is positive for findings that let no request fail by
// themselves, such as a cluster that is not being read.
func (f Finding) Rank() int {
	unused := f.Reason == "TargetNotFound" && f.Code != record.CodeSectionNotFound
	asBefore := f.Reason == "InvalidParameters" && f.Code != record.CodeAddressesUnknown // The Envoys stay as they are.
	if unused || asBefore {
		return 1
	}
	return reach[f.Subject.Kind]
}
