// SPDX-License-Identifier: Apache-2.0

package hosts

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/hostview"
)

// differences returns the matches that do not work at all Gateways, and the number of such matches that it omits. The
// matches that fail somewhere come first.
func differences(sites []*site) (out []hostview.Difference, more int) {
	var offers []*hostnames.Offer
	for _, s := range sites {
		if !slices.ContainsFunc(offers, s.offer.IsLike) {
			offers = append(offers, s.offer)
		}
	}
	var failing, lacking []hostnames.Match
	seen := map[hostnames.Match]bool{}
	for _, o := range offers {
		for _, a := range o.Answers() {
			if a.Failure != nil && !seen[a.Match] {
				failing, seen[a.Match] = append(failing, a.Match), true
			}
		}
	}
	for _, o := range offers {
		for _, a := range o.Answers() {
			if !seen[a.Match] && slices.ContainsFunc(offers, func(o *hostnames.Offer) bool { return !o.Works(a.Match) }) {
				lacking = append(lacking, a.Match)
			}
			seen[a.Match] = true
		}
	}
	matches, more := truncate(append(failing, lacking...), maxDifferences)
	out = []hostview.Difference{}
	for _, m := range matches {
		out = append(out, differenceIn(m, sites))
	}
	return out, more
}

// differenceIn groups the Gateways by what they do with the requests of a match.
func differenceIn(m hostnames.Match, sites []*site) hostview.Difference {
	out := hostview.Difference{Match: m.String(), WorksAt: []string{}}
	for _, s := range sites {
		gap := s.offer.GapFor(m)
		if gap == nil {
			out.WorksAt = append(out.WorksAt, s.fleet)
			continue
		}
		next := describeGap(gap)
		at := slices.IndexFunc(out.Gaps, func(known hostview.Gap) bool {
			return known.Reason == next.Reason && known.Message == next.Message
		})
		if at < 0 {
			at, out.Gaps = len(out.Gaps), append(out.Gaps, next)
		}
		out.Gaps[at].Gateways = append(out.Gaps[at].Gateways, s.fleet)
	}
	return out
}

func describeGap(gap *hostnames.Gap) hostview.Gap {
	switch f := gap.Failure; {
	case f != nil:
		return hostview.Gap{Reason: f.Reason,
			Message: f.Subject.Kind + " " + f.Subject.Namespace + "/" + f.Subject.Name + ": " + f.Message}
	case gap.Covered:
		return hostview.Gap{Reason: "BroaderMatch", Message: "a broader match takes these requests"}
	}
	return hostview.Gap{Reason: "NoRoute", Message: "no route takes these requests"}
}
