// SPDX-License-Identifier: Apache-2.0

// Package effects folds the findings that only repeat another one into that one. A broken AccessPolicy shows in the
// conditions of all that it closes, so one mistake would fill a list of problems.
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

// The parts of the messages that the compiler gives to what an AccessPolicy closes.
const (
	notEnforced    = " cannot be enforced, so nobody may enter: "
	straySection   = ", which does not exist: correct its sectionName, or delete it"
	closedListener = " admits nobody, because an AccessPolicy cannot be enforced; see the conditions of that listener"
)

// IsClosed reports whether the reason of a condition means that an AccessPolicy cannot be enforced, so that all
// requests are refused.
func IsClosed(reason string) bool { return reason == "InvalidPolicy" || reason == "PolicyNotEnforced" }

// Fold returns the items that are not mere effects of others, in their order. read returns the finding of an item. A
// cause is replaced by what amend returns for it, for its first effect, and for a text to append to its message.
func Fold[T any](all []T, read func(T) Finding, amend func(cause, first T, text string) T) (out []T) {
	c := causesOf(all, read)
	folded, effects := make([]bool, len(all)), map[int]*affected{}
	for _, gateways := range []bool{true, false} { // the policies of Gateways must be known before ListenerSets
		for i, item := range all {
			f := read(item)
			if !IsClosed(f.Reason) || (f.Subject.Kind == "Gateway") != gateways {
				continue
			}
			blamed := c.blame(f)
			folded[i] = blamed != nil || c.listeners[f.Subject.Cluster] && strings.HasSuffix(f.Message, closedListener)
			for _, cause := range blamed {
				effects[cause] = effects[cause].with(f.Subject, i)
			}
		}
	}
	for i, item := range all {
		if a := effects[i]; a != nil {
			item = amend(item, all[a.firstAt], a.String())
		}
		if !folded[i] {
			out = append(out, item)
		}
	}
	return out
}

// cause is a finding about an AccessPolicy, with its position.
type cause struct {
	Finding
	at int
}

// causes indexes the findings that others may repeat.
type causes struct {
	policies   map[Object][]cause
	ofGateways map[Object][]cause // the policies that close a Gateway, by their name without a namespace
	listeners  map[string]bool    // the clusters with a finding about a Gateway or a ListenerSet
}

func causesOf[T any](all []T, read func(T) Finding) causes {
	c := causes{map[Object][]cause{}, map[Object][]cause{}, map[string]bool{}}
	for i, item := range all {
		switch f := read(item); {
		case f.Subject.Kind == "AccessPolicy" && !IsClosed(f.Reason):
			c.policies[f.Subject] = append(c.policies[f.Subject], cause{f, i})
		case f.Subject.Kind == "Gateway", f.Subject.Kind == "ListenerSet":
			c.listeners[f.Subject.Cluster] = true
		}
	}
	return c
}

// blame returns the positions of the causes that say all that a finding says, or nil. A condition joins the problems of
// several rules with semicolons.
func (c causes) blame(f Finding) (positions []int) {
	var last cause
	for part := range strings.SplitSeq(f.Message, "; ") {
		name, says := parse(part)
		if name == "" && positions != nil && strings.Contains(last.Message, part) { // the cause has a semicolon itself
			continue
		}
		policy := Object{Cluster: f.Subject.Cluster, Kind: "AccessPolicy", Namespace: f.Subject.Namespace, Name: name}
		inherited := Object{Cluster: f.Subject.Cluster, Name: name}
		candidates := c.policies[policy]
		if f.Subject.Kind != "Gateway" && !strings.HasSuffix(f.Subject.Kind, "Route") {
			candidates = slices.Concat(candidates, c.ofGateways[inherited])
		}
		i := slices.IndexFunc(candidates, says)
		if i < 0 {
			return nil
		}
		last, positions = candidates[i], append(positions, candidates[i].at)
		if f.Subject.Kind == "Gateway" && !slices.Contains(c.ofGateways[inherited], last) {
			c.ofGateways[inherited] = append(c.ofGateways[inherited], last)
		}
	}
	return positions
}

// parse returns the AccessPolicy that one problem blames, "" = none, and a test for a finding that says the same.
func parse(problem string) (name string, says func(cause) bool) {
	_, rest, _ := strings.Cut(problem, "AccessPolicy ")
	name, _, _ = strings.Cut(rest, " ")
	if why, ok := strings.CutPrefix(rest, name+notEnforced); ok {
		return name, func(c cause) bool { return strings.Contains(c.Message, why) }
	}
	if strings.HasSuffix(rest, straySection) {
		return name, func(c cause) bool { return c.Reason == "TargetNotFound" }
	}
	return "", func(cause) bool { return false }
}

// affected collects the objects that repeat a cause.
type affected struct {
	objects map[Object]bool
	first   Object
	firstAt int // the position of its finding
}

func (a *affected) with(o Object, at int) *affected {
	if a == nil {
		a = &affected{map[Object]bool{}, o, at}
	}
	if a.objects[o] = true; compare(o, a.first) < 0 {
		a.first, a.firstAt = o, at
	}
	return a
}

// compare orders Gateways first, then ListenerSets, routes and policies.
func compare(a, b Object) int {
	rank := func(o Object) int {
		return slices.IndexFunc([]string{"Gateway", "ListenerSet", "Route", ""},
			func(kind string) bool { return strings.HasSuffix(o.Kind, kind) })
	}
	return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name),
		cmp.Compare(a.Kind, b.Kind))
}

func (a *affected) String() string {
	text := fmt.Sprintf("; it closes %s %s/%s", a.first.Kind, a.first.Namespace, a.first.Name)
	if n := len(a.objects) - 1; n > 0 {
		text += fmt.Sprintf(", and affects %d more", n)
	}
	return text
}
