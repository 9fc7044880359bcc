package xds

import (
	"maps"
	"slices"
	"strings"
)

// search finds the parts that make a proxy reject a resource. It sends the proxy trials: versions of the resource in
// which some of the changed parts are replaced by a fallback form, as if they were pinned. As soon as the proxy accepts
// a trial, the good parts in it are live. Finding d culprits among n parts takes about d * (log2 n + 1) trials: a set
// that contains a culprit is halved until the culprit is alone, then the rest is tried together. A search does no I/O:
// next returns what to send, and answer records the outcome.
type search struct {
	suspects map[string]string // part -> the form of it that was rejected with the others
	// part -> the form to refuse in trials without the part, so that its next fallback form is served
	refused map[string]string
	hint    []string // the parts that another proxy rejected: to be confirmed first

	accepted bool     // a trial was accepted
	bad      []string // known culprits
	guilty   []string // at least one of these is a culprit
	open     []string // not tried yet
	good     []string // accepted
	offer    []string // on trial, together with good
}

// newSearch returns a search that begins after the rejection of all suspects together.
func newSearch(suspects map[string]string, hint []string) *search {
	s := &search{suspects: suspects, refused: maps.Clone(suspects), guilty: slices.Sorted(maps.Keys(suspects))}
	if len(hint) < len(s.guilty) {
		s.hint = hint
	}
	return s
}

// next returns the forms to refuse in the next trial. ok is false if the search is complete.
func (s *search) next() (refuse map[string]string, ok bool) {
	if s.accepted && len(s.guilty) == 1 {
		s.bad, s.guilty = append(s.bad, s.guilty...), nil
	}
	switch {
	case len(s.hint) > 0:
		s.offer = without(s.guilty, s.hint)
	case !s.accepted:
		s.offer = nil
	case len(s.guilty) > 1:
		s.offer = s.guilty[:len(s.guilty)/2]
	case len(s.open) > 0:
		s.offer = s.open
	default:
		return nil, false
	}
	refuse = maps.Clone(s.refused)
	for _, p := range slices.Concat(s.good, s.offer) {
		delete(refuse, p)
	}
	return refuse, true
}

// answer records the outcome of the trial that next returned; parts are those of the resource that was tried. It
// returns false if nothing is left to try, because the resource is rejected even without any suspect.
func (s *search) answer(accepted bool, parts map[string]string) bool {
	hinted := len(s.hint) > 0
	s.hint = nil
	switch {
	case accepted:
		s.accepted = true
		s.good = s.acceptedSuspects(parts)
		s.guilty, s.open = without(s.guilty, s.good), without(s.open, s.good)
	case hinted:
	case !s.accepted:
		return s.refuseFallbacks(parts)
	case len(s.guilty) > 0:
		s.open = append(s.open, without(s.guilty, s.offer)...)
		s.guilty = s.offer
	default:
		s.guilty, s.open = s.offer, nil
	}
	return true
}

// maxVanishing is the number of suspects up to which a search goes on if the resource needs some of them. They may all
// be culprits, as the ListenerSets on a port that cannot be opened are, and each then takes trials of its own.
const maxVanishing = 32

// vanished records that the resource does not exist in the trial that next returned, so that nothing is rejected. It
// returns false if the search is not worth continuing.
func (s *search) vanished(refuse map[string]string) bool {
	parts := maps.Clone(s.suspects)
	maps.DeleteFunc(parts, func(p, _ string) bool { return refuse[p] != "" })
	return len(s.suspects) <= maxVanishing && s.answer(true, parts)
}

// acceptedSuspects returns the suspects that an accepted resource contains in the same form as the rejected one.
func (s *search) acceptedSuspects(parts map[string]string) (out []string) {
	for p, hash := range s.suspects {
		if parts[p] == hash {
			out = append(out, p)
		}
	}
	slices.Sort(out)
	return out
}

// refuseFallbacks also refuses the fallback forms in a resource that was rejected without any suspect. It reports
// whether there are any.
func (s *search) refuseFallbacks(parts map[string]string) bool {
	again := false
	for p, hash := range s.refused {
		if now, there := parts[p]; there && now != hash {
			s.refused[p], again = now, true
		}
	}
	return again
}

// culprits returns the culprits that the search has found. If it has found none, it returns the suspects that even the
// smallest trial contained, or else all suspects.
func (s *search) culprits(last map[string]string) map[string]string {
	out := map[string]string{}
	for _, p := range s.bad {
		out[p] = s.suspects[p]
	}
	if len(out) > 0 || s.accepted {
		return out
	}
	for _, p := range s.acceptedSuspects(last) {
		out[p] = s.suspects[p]
	}
	if len(out) == 0 {
		return s.suspects
	}
	return out
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(p string) bool { return slices.Contains(some, p) })
}

// follow blames the newest contents of the culprits, if they result in the same bytes. The resource is not sent again
// then, and a content that has been replaced cannot be pinned. A fallback form of the blamed content is not blamed.
func (r *rejection) follow(newest *item) {
	if newest.version != r.version {
		return
	}
	for id, was := range r.parts {
		if now := newest.parts.Hash(id); now != "" && !strings.HasPrefix(now, was) {
			r.parts = maps.Clone(r.parts) // reports share it
			r.parts[id] = now
		}
	}
}
