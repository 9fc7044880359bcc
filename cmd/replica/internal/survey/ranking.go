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

// A ranking holds the findings grouped by root cause, and counted per cluster and Gateway, as overviews show them. It
// can be reused until a finding appears, disappears or changes. Most configuration changes affect no finding.
type findingRanking struct {
	input                  rankingInput
	findings               []*finding // one finding per root cause
	routesWithFindingCount int        // the number of routes with a finding, before grouping by cause
	tallyByCluster         map[string]api.Tally
	tallyByGateway         map[record.Key]api.Tally
	pages                  map[string]findingPage // by cluster, or "" for all; guarded by Survey.examineMu
}

// rankingInput holds everything that a ranking is computed from.
type rankingInput struct {
	version      uint64 // the version of the Survey's findings
	viewFindings []*finding
	problems     []api.Problem
}

// A findingPage holds the most urgent findings of one cluster or of all clusters. It also counts all findings of the
// same clusters by severity.
type findingPage struct {
	findings     []api.Finding
	tally        api.Tally
	omittedCount int
}

// rankFindings ranks the findings of a view together with the Survey's findings. It returns the ranking, the most
// urgent findings of the given cluster ("" means all clusters), and the number of records that have not been examined
// yet.
func (s *Survey) rankFindings(v api.View, cluster string) (r *findingRanking, p findingPage, unchecked int) {
	fromView := viewFindings(v)
	s.examineMu.Lock()
	defer s.examineMu.Unlock()
	unchecked = s.examine()
	now := time.Now()
	from := rankingInput{version: s.updateFindings(now), viewFindings: fromView, problems: v.Problems}
	if s.ranking == nil || !reflect.DeepEqual(s.ranking.input, from) {
		own := slices.AppendSeq(slices.Clone(s.findingsNotInConditions(now)), maps.Values(s.statusFindings))
		own = slices.DeleteFunc(own, func(t *finding) bool { return v.Repeats(t.Finding) })
		s.ranking = newRanking(from, own)
	}
	return s.ranking, s.ranking.pageFor(cluster), unchecked
}

func newRanking(from rankingInput, own []*finding) *findingRanking {
	r := &findingRanking{input: from, findings: groupByCause(slices.Concat(own, from.viewFindings)),
		tallyByCluster: map[string]api.Tally{},
		tallyByGateway: map[record.Key]api.Tally{}, pages: map[string]findingPage{}}
	for _, t := range own {
		if t.key.Kind == record.KindRoute {
			r.routesWithFindingCount++
		}
	}
	for _, t := range r.findings {
		if t.Subject.Cluster != "" {
			addToTally(r.tallyByCluster, t.Subject.Cluster, t)
		}
		for _, g := range t.gateways {
			addToTally(r.tallyByGateway, g, t)
		}
	}
	return r
}

func addToTally[K comparable](tallies map[K]api.Tally, k K, t *finding) {
	tally := tallies[k]
	tally.Add(t.Severity)
	tallies[k] = tally
}

func (r *findingRanking) pageFor(cluster string) findingPage {
	// Do not cache the empty page of a cluster without findings: queries can name any cluster, so the cache would grow
	// without limit.
	if _, hasFindings := r.tallyByCluster[cluster]; cluster != "" && !hasFindings {
		return findingPage{findings: []api.Finding{}}
	}
	p, known := r.pages[cluster]
	if known {
		return p
	}
	var selected []*finding
	for _, t := range r.findings {
		if cluster == "" || t.Subject.Cluster == cluster {
			selected = append(selected, t)
			p.tally.Add(t.Severity)
		}
	}
	p.findings = mostUrgent(selected)
	p.omittedCount = len(selected) - len(p.findings)
	r.pages[cluster] = p
	return p
}

// compareUrgency orders findings by severity, then by how many requests they affect, and then newest first.
func compareUrgency(a, b *finding) int {
	if c := cmp.Or(strings.Compare(a.Severity, b.Severity), a.impactRank()-b.impactRank(),
		cmp.Compare(b.subjectChangeIndex, a.subjectChangeIndex)); c != 0 {
		return c
	}
	return cmp.Or(strings.Compare(a.Subject.Cluster, b.Subject.Cluster), a.key.Compare(b.key),
		strings.Compare(a.Subject.Name, b.Subject.Name), strings.Compare(a.Message, b.Message))
}

// indirectRank returns 1 for a finding that makes no request fail by itself, and 0 for any other finding.
func indirectRank(t *finding) int { return min(1, max(0, t.impactRank())) }

func (t *finding) impactRank() int { return t.rootCauseInput().Rank() }

// mostUrgent returns up to maxFindings findings, the most urgent first. Among findings of equal severity, it takes one
// from each cluster in turn, so that a thousand broken routes in one cluster do not hide the only broken route in
// another.
func mostUrgent(findings []*finding) []api.Finding {
	clusters := map[string]*topN[*finding]{}
	for _, t := range findings {
		if clusters[t.Subject.Cluster] == nil {
			clusters[t.Subject.Cluster] = &topN[*finding]{n: maxFindings, compare: compareUrgency}
		}
		clusters[t.Subject.Cluster].add(t)
	}
	type turn struct {
		*finding
		round int
	}
	chosen := topN[turn]{n: maxFindings, compare: func(a, b turn) int {
		return cmp.Or(strings.Compare(a.Severity, b.Severity), indirectRank(a.finding)-indirectRank(b.finding),
			a.round-b.round, compareUrgency(a.finding, b.finding))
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
