// SPDX-License-Identifier: Apache-2.0

// Package hostnames determines which requests for a hostname each Gateway serves, and compares Gateways. DNS, drains,
// holds, findings and the commands all rely on Reader.Judge. Only package explain decides independently, as a
// cross-check.
package hostnames

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"iter"
	"slices"
	"strings"
	"unique"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
)

// PathKind says how a Match compares paths. The first three values are those of record.SortKey.
type PathKind uint8

// The kinds of paths. Stream stands for the connections of a TLSRoute, which have no path.
const (
	Exact PathKind = iota
	Prefix
	Regex
	Stream
)

// A Match is a set of requests for a hostname. Equal matches of different Gateways take the same requests.
type Match struct {
	Port      int32
	TLS, GRPC bool
	Kind      PathKind
	Path      string
	// Conditions is a hash of the method, headers and query parameters, or 0 if there are none. Their values are left
	// out, because they may be secret.
	Conditions uint64
}

// String describes a match in a phrase such as "/api on port 443".
func (m Match) String() string {
	const maxPathLength = 100
	path := strings.ToValidUTF8(m.Path[:min(len(m.Path), maxPathLength)], "")
	switch m.Kind {
	case Stream:
		path = "TLS"
	case Exact:
		path = "exactly " + path
	case Regex:
		path = "the pattern " + path
	case Prefix:
	}
	if m.GRPC {
		path = "gRPC " + path
	}
	if m.Conditions != 0 {
		path += " with a certain method, header or query"
	}
	return fmt.Sprintf("%s on port %d", path, m.Port)
}

func (m Match) compare(n Match) int {
	number := func(b bool) int {
		if b {
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(m.Port, n.Port), strings.Compare(m.Path, n.Path), cmp.Compare(m.Kind, n.Kind),
		cmp.Compare(m.Conditions, n.Conditions), number(m.TLS)-number(n.TLS), number(m.GRPC)-number(n.GRPC))
}

// broader yields the matches that take all requests of m, the most specific first.
func (m Match) broader(yield func(Match) bool) {
	if m.Kind == Stream {
		return
	}
	for at := m; ; {
		plain := Match{Port: at.Port, TLS: at.TLS, GRPC: at.GRPC, Kind: at.Kind, Path: at.Path}
		http := plain
		http.GRPC = false
		if !yield(at) || !yield(plain) || !yield(http) || at.Kind == Prefix && at.Path == "/" {
			return
		}
		switch at.Kind {
		case Regex:
			at.Path = ""
		case Prefix:
			at.Path = at.Path[:max(0, strings.LastIndexByte(at.Path, '/'))]
		case Exact, Stream:
		}
		at.Kind, at.Path = Prefix, cmp.Or(strings.TrimRight(at.Path, "/"), "/")
	}
}

// An Answer is what a Gateway does with the requests of a match.
type Answer struct {
	Match
	Failure *api.Finding // why some or all of the requests fail; nil if none is known to fail
	Checks  Checks
	backend unique.Handle[traffic.Key] // zero unless the match has exactly one backend
}

// LacksCertificate reports whether the requests fail because no certificate is for their hostname.
func (a Answer) LacksCertificate() bool {
	return a.Failure != nil && a.Failure.Reason == "HostnameNotCovered"
}

// An Offer holds all that one Gateway answers for one hostname. It is never modified.
type Offer struct {
	answers  []Answer // sorted by match, without duplicates
	failures int
	sum      uint64

	Probe     Probe // from the oldest route that has a probe; zero if none has
	MayDiffer bool  // A route says that the hostname's Gateways may have different routes.
}

// A Probe is the request with which the replicas check the health of a hostname's application.
type Probe struct {
	Port int32
	TLS  bool
	Path string
}

// addSettings adds what one of the hostname's own routes says about DNS. A probe prefers a port with TLS.
func (o *Offer) addSettings(u *Use) {
	o.MayDiffer = o.MayDiffer || u.DNS.MayDiffer
	if u.DNS.Probe != "" && o.Probe.Path == "" && len(u.Answers) > 0 {
		a := u.Answers[max(0, slices.IndexFunc(u.Answers, func(a Answer) bool { return a.TLS }))]
		o.Probe = Probe{a.Port, a.TLS, u.DNS.Probe}
	}
}

// withForwardedProbe moves a probe that reaches no backend to a port where it reaches one, if there is such a port. The
// route that defines the probe might only redirect to HTTPS.
func (o *Offer) withForwardedProbe() *Offer {
	best := o.Probe
	for _, a := range o.answers {
		p := Probe{a.Port, a.TLS, best.Path}
		if p != best && o.reachesBackend(p) && (!o.reachesBackend(best) || p.TLS && !best.TLS) {
			best = p
		}
	}
	if best == o.Probe || o.reachesBackend(o.Probe) {
		return o
	}
	return (&Offer{Probe: best, MayDiffer: o.MayDiffer}).with(o.answers)
}

func (p Probe) match() Match { return Match{Port: p.Port, TLS: p.TLS, Kind: Exact, Path: p.Path} }

func (o *Offer) reachesBackend(p Probe) bool {
	a, _ := o.Lookup(p.match())
	return a.Checks&forwards != 0
}

// ProbedBackend returns the backend that gets all probes, or "" if there is none.
func (o *Offer) ProbedBackend() traffic.Key {
	if a, _ := o.Lookup(o.Probe.match()); a.backend != (unique.Handle[traffic.Key]{}) {
		return a.backend.Value()
	}
	return ""
}

// FailsOnlyMinorPaths reports whether the probe reaches a backend, and no major match fails.
func (o *Offer) FailsOnlyMinorPaths() bool {
	return o.reachesBackend(o.Probe) && o.Forwards(o.Probe.match()) && o.FirstFailure(o.IsMajor) == nil
}

// IsMajor reports whether the failure or absence of a match affects all paths, the probe's path, or a whole port.
func (o *Offer) IsMajor(m Match) bool {
	probe := Probe{m.Port, m.TLS, o.Probe.Path}.match()
	return m.Kind == Prefix && m.Path == "/" && m.Conditions == 0 || !o.WorksOnPort(m.Port) ||
		!o.Forwards(probe) && slices.Contains(slices.Collect(probe.broader), m)
}

// AnswersProbeItself reports whether Envoy answers the probe without a backend, as with a redirect.
func (o *Offer) AnswersProbeItself() bool {
	a, routed := o.Lookup(o.Probe.match())
	return routed && a.Failure == nil && a.Checks&forwards == 0
}

// NewOffer returns the offer of a Gateway for a hostname. The function uses returns the Gateway's routes for exactly
// the given hostname or wildcard, where "" stands for any hostname.
//
// As in Envoy, each port serves only the routes of the most specific hostname that has any.
func NewOffer(hostname string, uses func(hostname string) []*Use) *Offer {
	out := &Offer{}
	var taken []int32
	for name := range Covering(hostname) {
		served := slices.Clone(taken)
		for _, u := range slices.SortedFunc(slices.Values(uses(name)), comparePrecedence) {
			if name == hostname && u.DNS != nil {
				out.addSettings(u)
			}
			for _, a := range u.Answers {
				if slices.Contains(served, a.Port) {
					continue
				}
				if name == hostname {
					a.Failure = cmp.Or(a.Failure, u.wildcards[a.Port].failure)
				}
				out.answers = append(out.answers, a)
				if !slices.Contains(taken, a.Port) {
					taken = append(taken, a.Port)
				}
			}
		}
	}
	if out.Probe.Path != "" {
		return out.with(out.answers).withForwardedProbe()
	}
	return out.with(out.answers)
}

// OfferOf returns the offer of a single route.
func OfferOf(all []Verdict) *Offer {
	var answers []Answer
	for _, v := range all {
		answers = append(answers, v.Answer)
	}
	return new(Offer).with(answers)
}

// FailingAll returns an offer with the same matches, which all fail.
func (o *Offer) FailingAll(why *api.Finding) *Offer {
	answers := slices.Clone(o.answers)
	for i := range answers {
		answers[i].Failure = cmp.Or(answers[i].Failure, why)
	}
	return o.with(answers)
}

// with returns an offer with the same settings and the given answers. Among equal matches, the first wins.
func (o *Offer) with(answers []Answer) *Offer {
	slices.SortStableFunc(answers, func(a, b Answer) int { return a.compare(b.Match) })
	out := &Offer{Probe: o.Probe, MayDiffer: o.MayDiffer, sum: maphash.Comparable(seed, [2]any{o.Probe, o.MayDiffer}),
		answers: slices.CompactFunc(answers, func(a, b Answer) bool { return a.Match == b.Match })}
	for _, a := range out.answers {
		sum := maphash.Comparable(seed, Answer{Match: a.Match, Checks: a.Checks})
		if a.Failure != nil {
			out.failures, sum = out.failures+1, sum>>1
		}
		out.sum += sum
	}
	return out
}

var seed = maphash.MakeSeed()

// Covering yields a hostname, then each wildcard that includes it, the longest first, and finally "".
func Covering(hostname string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if !yield(hostname) || hostname == "" {
			return
		}
		_, parent, more := strings.Cut(strings.TrimPrefix(hostname, "*."), ".")
		for ; more; _, parent, more = strings.Cut(parent, ".") {
			if !yield("*." + parent) {
				return
			}
		}
		yield("")
	}
}

// Wildcards yields the wildcards above a hostname, the longest first.
func Wildcards(hostname string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for name := range Covering(hostname) {
			if name != hostname && name != "" && !yield(name) {
				return
			}
		}
	}
}

// Answers returns the offer's matches in a fixed order. The caller must not modify the list.
func (o *Offer) Answers() []Answer { return o.answers }

// ApplicationAnswers returns the answers that need a backend, or all if none does. Different applications may share the
// other answers, such as a redirect to HTTPS. The caller must not modify the list.
func (o *Offer) ApplicationAnswers() []Answer {
	if out := slices.DeleteFunc(slices.Clone(o.answers), func(a Answer) bool {
		return a.Checks&forwards == 0
	}); len(out) > 0 {
		return out
	}
	return o.answers
}

// Failures returns how many of the offer's matches fail.
func (o *Offer) Failures() int { return o.failures }

// Sum returns a hash of the offer's matches, and of which of them fail. It differs between processes.
func (o *Offer) Sum() uint64 { return o.sum }

// IsLike reports whether two offers have the same settings, matches, checks and failing matches.
func (o *Offer) IsLike(other *Offer) bool { return o.sum == other.sum }

func (o *Offer) find(m Match) (Answer, bool) {
	i, found := slices.BinarySearchFunc(o.answers, m, func(a Answer, m Match) int { return a.compare(m) })
	if !found {
		return Answer{}, false
	}
	return o.answers[i], true
}

// Works reports whether the offer has exactly the given match, without a failure.
func (o *Offer) Works(m Match) bool {
	a, found := o.find(m)
	return found && a.Failure == nil
}

// Lookup returns the answer that the requests of a match get: that of the same match, or else that of the most specific
// broader one. It returns false if the Gateway has no route for these requests.
func (o *Offer) Lookup(m Match) (Answer, bool) {
	if a, found := o.find(m); found {
		return a, true
	}
	for wider := range m.broader {
		if a, found := o.find(wider); found {
			return a, true
		}
	}
	return Answer{}, false
}

// Forwards reports whether the offer has the given match or a broader one, and no failure is known for its requests.
func (o *Offer) Forwards(m Match) bool {
	a, found := o.Lookup(m)
	return found && a.Failure == nil
}

// Denial returns a global policy's denial if no match is left that reaches a backend, and otherwise nil.
func (o *Offer) Denial() (denial *api.Finding) {
	for _, a := range o.answers {
		if IsDenial(a.Failure) {
			denial = a.Failure
		} else if a.Checks&forwards != 0 {
			return nil
		}
	}
	return denial
}

// WorksOnPort reports whether some match works on a port.
func (o *Offer) WorksOnPort(port int32) bool {
	return o.FirstWorking(func(m Match) bool { return m.Port == port }) != nil
}

// FirstWorking returns the first match that works and for which counts returns true, or nil if there is none.
func (o *Offer) FirstWorking(counts func(Match) bool) *Match {
	for _, a := range o.answers {
		if a.Failure == nil && counts(a.Match) {
			return &a.Match
		}
	}
	return nil
}

// FirstFailure returns the first match that fails and for which counts returns true, or nil if there is none. It skips
// matches that a global policy denies, because failing over would send their requests to a Gateway without the policy.
func (o *Offer) FirstFailure(counts func(Match) bool) *Gap {
	if o.failures == 0 {
		return nil
	}
	for _, a := range o.answers {
		if a.Failure != nil && !IsDenial(a.Failure) && counts(a.Match) {
			return &Gap{Match: a.Match, Failure: a.Failure}
		}
	}
	return nil
}

// FirstGap returns the first match that works in one of the other offers but not in this one, and for which counts
// returns true. It returns nil if there is none.
func (o *Offer) FirstGap(others []*Offer, counts func(Gap) bool) (gap *Gap) {
	for _, other := range others {
		if !o.IsLike(other) && other.FirstWorking(func(m Match) bool {
			gap = o.GapFor(m)
			return gap != nil && counts(*gap)
		}) != nil {
			return gap
		}
	}
	return nil
}

// A Gap is a match that works at some Gateway, but not in the same way at another one.
type Gap struct {
	Match
	Failure *api.Finding // why the requests fail at the other Gateway; nil if it merely lacks the match
	// Covered means that the other Gateway lacks the match, but has a broader one. Only its backend knows whether the
	// requests then succeed.
	Covered bool
}

// GapFor returns how the offer falls short of a match, or nil if that match works.
func (o *Offer) GapFor(m Match) *Gap {
	a, found := o.Lookup(m)
	if found && a.Match == m && a.Failure == nil {
		return nil
	}
	return &Gap{Match: m, Failure: a.Failure, Covered: found && a.Failure == nil}
}

// String completes a sentence whose subject is the Gateway that has the gap.
func (g Gap) String() string {
	switch {
	case g.Failure != nil:
		return fmt.Sprintf("fails requests for %s (%s)", g.Match, g.Failure)
	case g.Covered:
		return fmt.Sprintf("has no match for %s, and sends those requests to a broader one", g.Match)
	}
	return fmt.Sprintf("has no route for %s", g.Match)
}
