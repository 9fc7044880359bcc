package survey

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A ranking is what overviews show of the findings. It lasts until a finding comes, goes or changes: most changes of
// configuration alter none.
type ranking struct {
	from     rankingInput
	troubles []*trouble // each cause once
	routes   int        // that have a trouble, before causes are folded
	clusters map[string]api.Tally
	gateways map[record.Key]api.Tally
	pages    map[string]page // by cluster, "" = all; guarded by Survey.examining
}

// rankingInput is all that a ranking follows from.
type rankingInput struct {
	version  uint64 // of the findings of the Survey
	ofView   []*trouble
	problems []api.Problem
}

// A page has the most urgent findings of some clusters, and counts all of them.
type page struct {
	findings []api.Finding
	tally    api.Tally
	more     int
}

// rank returns the ranking of the findings of a view and of the Survey, with its page for a cluster, "" = all. It also
// returns the number of records that have not been examined yet.
func (s *Survey) rank(v api.View, cluster string) (r *ranking, p page, unchecked int) {
	ofView := viewTroubles(v)
	s.examining.Lock()
	defer s.examining.Unlock()
	unchecked = s.examine()
	now := time.Now()
	from := rankingInput{version: s.update(now), ofView: ofView, problems: v.Problems}
	if s.ranking == nil || !reflect.DeepEqual(s.ranking.from, from) {
		own := slices.AppendSeq(slices.Clone(s.failures(now)), maps.Values(s.troubles))
		own = slices.DeleteFunc(own, func(t *trouble) bool { return v.Repeats(t.Finding) })
		s.ranking = newRanking(from, own)
	}
	return s.ranking, s.ranking.page(cluster), unchecked
}

func newRanking(from rankingInput, own []*trouble) *ranking {
	r := &ranking{from: from, troubles: once(slices.Concat(own, from.ofView)), clusters: map[string]api.Tally{},
		gateways: map[record.Key]api.Tally{}, pages: map[string]page{}}
	for _, t := range own {
		if t.key.Kind == record.KindRoute {
			r.routes++
		}
	}
	for _, t := range r.troubles {
		if t.Subject.Cluster != "" {
			count(r.clusters, t.Subject.Cluster, t)
		}
		for _, g := range t.gateways {
			count(r.gateways, g, t)
		}
	}
	return r
}

func count[K comparable](tallies map[K]api.Tally, k K, t *trouble) {
	tally := tallies[k]
	tally.Add(t.Severity)
	tallies[k] = tally
}

func (r *ranking) page(cluster string) page {
	if _, troubled := r.clusters[cluster]; cluster != "" && !troubled { // a query can name anything, and is not kept
		return page{findings: []api.Finding{}}
	}
	p, known := r.pages[cluster]
	if known {
		return p
	}
	var troubles []*trouble
	for _, t := range r.troubles {
		if cluster == "" || t.Subject.Cluster == cluster {
			troubles = append(troubles, t)
			p.tally.Add(t.Severity)
		}
	}
	p.findings = mostUrgent(troubles)
	p.more = len(troubles) - len(p.findings)
	r.pages[cluster] = p
	return p
}

// urgency orders troubles by severity, then by their kinds, and then has the newest first.
func urgency(a, b *trouble) int {
	if c := cmp.Or(strings.Compare(a.Severity, b.Severity), a.rank()-b.rank(), cmp.Compare(b.index, a.index)); c != 0 {
		return c
	}
	return cmp.Or(strings.Compare(a.Subject.Cluster, b.Subject.Cluster), a.key.Compare(b.key),
		strings.Compare(a.Subject.Name, b.Subject.Name), strings.Compare(a.Message, b.Message))
}

// indirect returns 1 for a trouble that lets no request fail by itself, and 0 for the others.
func indirect(t *trouble) int { return min(1, max(0, t.rank())) }

func (t *trouble) rank() int { return t.facts().Rank() }

// mostUrgent returns the first findings. Clusters take turns within a severity, so that a thousand broken routes in one
// do not hide the only one in another.
func mostUrgent(troubles []*trouble) []api.Finding {
	clusters := map[string]*first[*trouble]{}
	for _, t := range troubles {
		if clusters[t.Subject.Cluster] == nil {
			clusters[t.Subject.Cluster] = &first[*trouble]{n: maxFindings, compare: urgency}
		}
		clusters[t.Subject.Cluster].add(t)
	}
	type turn struct {
		*trouble
		round int
	}
	chosen := first[turn]{n: maxFindings, compare: func(a, b turn) int {
		return cmp.Or(strings.Compare(a.Severity, b.Severity), indirect(a.trouble)-indirect(b.trouble), a.round-b.round,
			urgency(a.trouble, b.trouble))
	}}
	for _, c := range clusters {
		for round, t := range c.values {
			chosen.add(turn{t, round})
		}
	}
	out := []api.Finding{}
	for _, t := range chosen.values {
		out = append(out, t.Finding)
	}
	return out
}
