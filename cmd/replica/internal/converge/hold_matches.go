// SPDX-License-Identifier: Apache-2.0

package converge

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file compares what two versions of a route would do with requests.

// judge decodes a version of a route, and returns what would become of its requests if it were served now.
func (v *Versions) judge(key record.Key, c *store.Content) (route record.Route, _ []hostnames.Verdict, _ error) {
	err := record.UnmarshalWhole(c.Payload, &route)
	return route, (&hostnames.Reader{State: v.Pipeline.Assembled()}).Judge(key, "", &route, c.Refs), err
}

// problemsOf returns the reasons why requests would fail if the given content of a route were served now.
func (v *Versions) problemsOf(key record.Key, c *store.Content) []string {
	if c == nil {
		return nil
	}
	route, verdicts, err := v.judge(key, c)
	if err != nil {
		return v.Pipeline.Preview(key, *c)
	}
	route.Problems = slices.DeleteFunc(route.Problems, func(p record.Problem) bool {
		return p.Condition == "ResolvedRefs" && p.Rule >= 0 &&
			!slices.ContainsFunc(verdicts, func(m hostnames.Verdict) bool { return m.Rule == p.Rule && m.Failure != nil })
	})
	state, needed := v.Pipeline.Assembled(), hostnames.Needs(verdicts)
	out := v.previewRoute(key, route, slices.DeleteFunc(slices.Clone(c.Refs), func(k record.Key) bool {
		return k.Kind == record.KindBackend && !slices.Contains(needed, k) && state.Hash(k) != ""
	}))
	for _, ref := range needed {
		if slices.ContainsFunc(verdicts, func(m hostnames.Verdict) bool {
			return m.Broken[ref] != nil && m.Broken[ref].Reason == "NoEndpoints"
		}) {
			kind, name := ref.BackendObject()
			out = append(out, fmt.Sprintf("%s %s/%s has no ready endpoints", kind, ref.Namespace, name))
		}
	}
	return slices.Compact(out)
}

func (v *Versions) previewRoute(key record.Key, route record.Route, refs []record.Key) []string {
	payload, _ := record.Marshal(route) // Preview reports a payload that cannot be read.
	return v.Pipeline.Preview(key, record.NewContent(payload, refs))
}

// emptyMatches describes the matches of a route version that have no backend, unless the earlier version has them too.
// Such matches are no reason to refuse a rollback, because the rule may be meant to block a path.
func (h *holder) emptyMatches(key record.Key, c, earlier *store.Content) (out []string) {
	isEmpty := func(f *api.Finding) bool { return f != nil && f.Reason == problems.ReasonNoBackend }
	_, before, _ := h.judge(key, cmp.Or(earlier, &store.Content{}))
	_, verdicts, _ := h.judge(key, c)
	for _, m := range verdicts {
		if was, _ := hostnames.OfferOf(before).Lookup(m.Match); isEmpty(m.Failure) && !isEmpty(was.Failure) {
			out = append(out, fmt.Sprintf("the rule for %.100q has no backend with a weight above 0", m.Path))
		}
	}
	return out
}

// checkWorthHolding is the problemCheck of a hold. It requires that the earlier version serves some request, and that
// nothing would end the hold. That version may fail other requests, because a sync can remove a backend before the edit
// is judged.
func (h *holder) checkWorthHolding(key record.Key, earlier, edit *store.Content) error {
	serves := func(m hostnames.Verdict) bool { return m.Failure == nil || m.Partly }
	if !slices.ContainsFunc(h.attachedMatches(key, earlier), serves) || h.failsAlone(key, earlier, edit) {
		return refusef("the earlier version fails too")
	}
	return nil
}

// failsAlone reports whether a held version has lost its listeners, or fails requests that the edit would serve.
func (h *holder) failsAlone(key record.Key, held, edit *store.Content) bool {
	kept, edited := h.attachedMatches(key, held), h.attachedMatches(key, edit)
	withKept, withEdit := sharesOf(kept), sharesOf(edited)
	servesNothing := !slices.ContainsFunc(kept, func(m hostnames.Verdict) bool { return withKept(m.Match) > noRequest })
	return len(kept) == 0 || slices.ContainsFunc(slices.Concat(kept, edited), func(m hostnames.Verdict) bool {
		return (servesNothing || withKept(m.Match) != unrouted) && withEdit(m.Match) > max(noRequest, withKept(m.Match))
	})
}

// A share says how many of the requests of a match a version serves.
type share int

const (
	unrouted share = iota
	noRequest
	someRequests
	allRequests
)

func sharesOf(version []hostnames.Verdict) func(hostnames.Match) share {
	offer := hostnames.OfferOf(version)
	return func(m hostnames.Match) share {
		switch a, routed := offer.Lookup(m); {
		case !routed:
			return unrouted
		case a.Failure == nil:
			return allRequests
		case slices.ContainsFunc(version, func(v hostnames.Verdict) bool { return v.Match == a.Match && v.Partly }):
			return someRequests
		}
		return noRequest
	}
}

// attachedMatches returns the verdicts of a route version, or none if each of its parents is missing or refuses it.
func (h *holder) attachedMatches(key record.Key, c *store.Content) []hostnames.Verdict {
	route, verdicts, _ := h.judge(key, c)
	if route.Scope == "" && !slices.ContainsFunc(route.Parents, func(p record.Parent) bool {
		bare := record.Route{Object: route.Object, Hostnames: route.Hostnames, Parents: []record.Parent{p}}
		return len(h.previewRoute(key, bare, nil)) == 0
	}) {
		return nil
	}
	return verdicts
}
