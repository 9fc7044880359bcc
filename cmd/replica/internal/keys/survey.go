package keys

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
)

// keysRequest is the leader's request for a replica's key report.
type keysRequest struct {
	Version keyset.Version    // Version identifies the leader's set.
	Entries map[string][]byte `json:",omitempty"` // Entries holds that set, if the replica lacks it.
}

// keysAnswer is the answer to a keysRequest.
type keysAnswer struct {
	keyset.Report
	// Entries holds the replica's key set, if it is newer than the leader's.
	Entries map[string][]byte `json:",omitempty"`
	// Edges holds the reports of the edge replicas that the replica feeds, by cluster and pod.
	Edges map[string]map[string]json.RawMessage `json:",omitempty"`
}

// report answers a keysRequest.
func (r *Rotator) report(ctx context.Context, q keysRequest) (keysAnswer, error) {
	if err := r.adoptKeys(ctx, q.Entries); err != nil {
		return keysAnswer{}, err
	}
	// Read the version first, so that the proxies are described as of that version or a later one.
	answer := keysAnswer{Report: *r.ring.state.Load()}
	set := r.ring.set.Load()
	answer.Served, answer.Proxies = r.ring.Pipeline.ServedIndex(), proxyConfirmations(set,
		r.ring.Pipeline.Server().Credentials, false)
	if set.Serial > 0 && set.Version.After(q.Version) {
		answer.Entries = set.Entries
	}
	if r.feed != nil && set.Key != "" {
		answer.Edges = r.feed.KeyReports()
	}
	return answer, nil
}

// adoptKeys stores and uses a key set that another replica has sent. It does nothing if entries is nil.
func (r *Rotator) adoptKeys(ctx context.Context, entries map[string][]byte) error {
	if entries == nil {
		return nil
	}
	set, err := keyset.Parse(entries)
	if err == nil {
		// Ignore cancellation, because a slow API server may take longer than the leader waits.
		err = r.ring.refresh(context.WithoutCancel(ctx), set)
	}
	if err == nil && set.Version.After(r.ring.set.Load().Version) {
		err = fmt.Errorf("its keys differ from the leader's keys: copy the leader's Secret %s to its "+
			"cluster", SecretName)
	}
	return err
}

// surveyTimeout limits the wait for a replica's report. Commands wait a little longer than this for the leader.
const surveyTimeout = 3 * time.Second

// fetchReport returns a replica's report. If the leader and the replica have different key sets, the newer set is first
// copied to the side that lacks it.
func (r *Rotator) fetchReport(ctx context.Context, id string, set *keyset.Set) keysAnswer {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	answer, err := keysCall.Ask(ctx, r.group, id, keysRequest{Version: set.Version})
	switch {
	case err == nil && answer.Entries != nil:
		err = r.adoptKeys(ctx, answer.Entries)
	case err == nil && set.Serial > 0 && set.Version.After(answer.Version):
		answer, err = keysCall.Ask(ctx, r.group, id, keysRequest{set.Version, set.Entries})
	}
	if err != nil {
		answer.Problem = err.Error()
	}
	return answer
}

// gatherReports asks all replicas whether they, their edge replicas and their proxies have confirmed a key set.
func (r *Rotator) gatherReports(ctx context.Context, set *keyset.Set) keyset.Survey {
	survey := keyset.Survey{Replicas: map[string]keyset.Report{}, Edges: map[string]map[string]keyset.Report{},
		Fleets: r.fleetsToConfirm(set), Resealed: r.resealedAt(set.Version)}
	for _, c := range r.ring.Store.Clusters() {
		if c.Edge != nil && len(c.Edge.Authority) > 0 && !c.Removing {
			survey.Edges[c.Name] = map[string]keyset.Report{}
		}
	}
	members := r.group.Members()
	answers := make([]keysAnswer, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() { answers[i] = r.fetchReport(ctx, m.ID, set) })
	}
	asking.Wait()
	for i, m := range members {
		survey.Replicas[m.ID] = answers[i].Report
		addEdgeReports(survey, answers[i].Edges)
	}
	return survey
}
