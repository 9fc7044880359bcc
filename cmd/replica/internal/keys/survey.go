package keys

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
)

// keyReportRequest is the leader's request for a replica's key report.
type keyReportRequest struct {
	Version keyset.Version    // Version identifies the leader's key set.
	Entries map[string][]byte `json:",omitempty"` // Entries holds the leader's key set, if the replica lacks it.
}

// keyReportResponse is the answer to a keyReportRequest.
type keyReportResponse struct {
	keyset.Report
	// Entries holds the replica's key set, if it is newer than the leader's.
	Entries map[string][]byte `json:",omitempty"`
	// Edges holds the reports of the edge replicas that are connected to the replica, by cluster and pod.
	Edges map[string]map[string]json.RawMessage `json:",omitempty"`
}

// handleKeyReport answers a keyReportRequest.
func (r *Rotator) handleKeyReport(ctx context.Context, q keyReportRequest) (keyReportResponse, error) {
	if err := r.adoptKeys(ctx, q.Entries); err != nil {
		return keyReportResponse{}, err
	}
	// Read the key set's version before the state of the proxies, so that the proxies' confirmations are not older than
	// the reported version.
	answer := keyReportResponse{Report: *r.keyring.lastReport.Load()}
	set := r.keyring.set.Load()
	answer.Served, answer.Proxies = r.keyring.Pipeline.ServedIndex(), proxyConfirmations(set,
		r.keyring.Pipeline.Server().Credentials, false)
	if set.Serial > 0 && set.Version.After(q.Version) {
		answer.Entries = set.Entries
	}
	if r.edgeFeed != nil && set.Key != "" {
		answer.Edges = r.edgeFeed.KeyReports()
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
		// Finish the write even if the leader stops waiting, since the API server may be slower than the leader's
		// timeout.
		err = r.keyring.refresh(context.WithoutCancel(ctx), set)
	}
	if err == nil && set.Version.After(r.keyring.set.Load().Version) {
		err = fmt.Errorf("its keys differ from the leader's keys: copy the leader's Secret %s to its "+
			"cluster", SecretName)
	}
	return err
}

// keyReportTimeout limits the wait for a replica's key report. It is a little shorter than the time for which CLI
// commands wait for the leader.
const keyReportTimeout = 3 * time.Second

// fetchReport returns a replica's report. If the leader and the replica have different key sets, the newer set is first
// copied to the side that lacks it.
func (r *Rotator) fetchReport(ctx context.Context, id string, set *keyset.Set) keyReportResponse {
	ctx, cancel := context.WithTimeout(ctx, keyReportTimeout)
	defer cancel()
	answer, err := keyReportCall.Ask(ctx, r.group, id, keyReportRequest{Version: set.Version})
	switch {
	case err == nil && answer.Entries != nil:
		err = r.adoptKeys(ctx, answer.Entries)
	case err == nil && set.Serial > 0 && set.Version.After(answer.Version):
		answer, err = keyReportCall.Ask(ctx, r.group, id, keyReportRequest{set.Version, set.Entries})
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
	for _, c := range r.keyring.Store.Clusters() {
		if c.Edge != nil && len(c.Edge.Authority) > 0 && !c.Removing {
			survey.Edges[c.Name] = map[string]keyset.Report{}
		}
	}
	members := r.group.Members()
	answers := make([]keyReportResponse, len(members))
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
