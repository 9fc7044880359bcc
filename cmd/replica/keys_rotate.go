package replica

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/translate/format"
)

// The leader drives a rotation. It writes each step to the Secret of its own cluster, and sends it to the other
// replicas, which write it to theirs. The Secret holds the whole state, so any leader can continue.

// Names of the calls between replicas.
const keysCall, listKeysCall, rotateKeyCall = "keys", "list-keys", "rotate-key"

// handleKeys registers the handlers for calls about keys.
func (r *replica) handleKeys() {
	r.group.Handle(keysCall, r.handleKeysCall)
	r.group.Handle(listKeysCall, func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		return json.Marshal(r.listKeys(ctx))
	})
	r.group.HandleAction(rotateKeyCall, func(ctx context.Context, _ string, body []byte) ([]byte, error) {
		var q api.RotateKeyRequest
		if err := json.Unmarshal(body, &q); err != nil {
			return nil, fmt.Errorf("decoding a request to rotate a key: %w", err)
		}
		return []byte("{}"), r.beginRotation(ctx, q)
	})
}

// listKeys describes the keys, on the leader.
func (r *replica) listKeys(ctx context.Context) (out []api.Key) {
	set := r.keys.set.Load()
	for _, name := range keyset.Names {
		used := set.Keys[name][0]
		k := api.Key{Name: string(name), Fingerprint: used.Fingerprint, Created: unixTime(used.Created),
			Expires: unixTime(used.Expires)}
		for _, other := range set.Keys[name][1:] {
			k.Others = append(k.Others, other.Fingerprint)
		}
		if set.Key == name {
			k.Phase, k.Since = string(set.Phase), unixTime(set.Since)
			k.WaitsFor = set.WaitsFor(r.surveyKeys(ctx, set))
			if stuck := r.rotation.stuck.Load(); stuck != nil {
				k.WaitsFor = append(k.WaitsFor, "the leader: "+(*stuck).Error())
			}
		}
		out = append(out, k)
	}
	return out
}

var errRotationLevel = errors.New("replicas, edge replicas or proxies of an earlier release may still run, and " +
	"cannot follow a rotation: run fleetgate upgrade finish first")

// beginRotation takes the first step of a rotation, on the leader.
func (r *replica) beginRotation(ctx context.Context, q api.RotateKeyRequest) error {
	set, name := r.keys.set.Load(), keyset.Name(q.Name)
	switch {
	case r.db.Level() < format.Rotating:
		return errRotationLevel
	case set.Entries == nil:
		return errors.New("these replicas read their keys from files, which they do not change: replace the files as " +
			"deploy/docs/keys.md describes")
	case set.Key == name, len(set.Keys[name]) > 0 && set.Keys[name][0].Fingerprint != q.Fingerprint:
		return nil
	}
	next, err := set.Begin(name, time.Now())
	if err != nil || group.IsDryRun(ctx) {
		return err
	}
	if err := r.refreshKeys(ctx, next); err != nil {
		return fmt.Errorf("%w; if that is forbidden, apply the manifests of this release", err)
	}
	if r.keys.set.Load().Key != name {
		return errors.New("the keys have changed in the meantime: try again")
	}
	return nil
}

// rotateKeys advances rotations while this replica leads.
func (r *replica) rotateKeys(ctx context.Context) {
	r.rotation.reset()
	for {
		changed := r.keys.changed.Wait()
		set := r.keys.set.Load()
		if r.db.Level() >= format.Rotating && (set.Entries != nil || set.Key != "") {
			r.rotation.note(r.advanceRotation(ctx, set))
		}
		pause := time.Second
		if set.Key == "" { // only to find a step that a former leader has not sent to all
			pause = time.Minute
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(pause):
		}
	}
}

// advanceRotation sends a set to the replicas that lack it, and takes the next step if all have confirmed it.
func (r *replica) advanceRotation(ctx context.Context, set *keyset.Set) error {
	survey := r.surveyKeys(ctx, set)
	if !set.Agreed(survey) { // a replica that has just joined may still seal with another key
		r.rotation.reset()
		return nil
	}
	if set.Reseals() && survey.Resealed == 0 {
		return r.resealAll(ctx, set)
	}
	if set.Key == "" || set.Phase == keyset.Manual || len(set.WaitsFor(survey)) > 0 {
		return nil
	}
	next, err := set.Advance(survey.Resealed, time.Now())
	if err != nil || ctx.Err() != nil {
		return err
	}
	return r.refreshKeys(ctx, next)
}

// keysRequest is the leader's question for a replica's report.
type keysRequest struct {
	Version keyset.Version    // of the leader's set
	Entries map[string][]byte `json:",omitempty"` // of that set, if the replica lacks it
}

// keysAnswer is the answer to a keysRequest.
type keysAnswer struct {
	keyset.Report
	Entries map[string][]byte                     `json:",omitempty"` // of its set, if that is later than the leader's
	Edges   map[string]map[string]json.RawMessage `json:",omitempty"` // reports of those it feeds, by cluster and pod
}

// handleKeysCall answers a keysRequest.
func (r *replica) handleKeysCall(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var q keysRequest
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("decoding a request about keys: %w", err)
	}
	if err := r.takeKeys(ctx, q.Entries); err != nil {
		return nil, err
	}
	// The version comes first, so that the proxies are described as of that version or a later one.
	answer := keysAnswer{Report: *r.keys.state.Load()}
	set := r.keys.set.Load()
	answer.Served, answer.Proxies = r.pipe.ServedIndex(), r.proxiesWithKeys(set)
	if set.Serial > 0 && set.Version.After(q.Version) {
		answer.Entries = set.Entries
	}
	if r.feed != nil && set.Key != "" {
		answer.Edges = r.feed.KeyReports()
	}
	return json.Marshal(answer)
}

// takeKeys stores and uses a set that another replica has sent, if there is one.
func (r *replica) takeKeys(ctx context.Context, entries map[string][]byte) error {
	if entries == nil {
		return nil
	}
	set, err := keyset.Parse(entries)
	if err == nil {
		// A slow API server may take longer than the leader waits.
		err = r.refreshKeys(context.WithoutCancel(ctx), set)
	}
	if err == nil && set.Version.After(r.keys.set.Load().Version) {
		err = fmt.Errorf("its keys are not those of the leader: copy the leader's Secret %s to its cluster", keysSecret)
	}
	return err
}

// surveyTimeout bounds the wait for a replica's report. Commands wait a little longer for the leader.
const surveyTimeout = 3 * time.Second

// askAboutKeys returns the report of a replica, after the two have exchanged the later of their sets.
func (r *replica) askAboutKeys(ctx context.Context, id string, set *keyset.Set) keysAnswer {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	ask := func(q keysRequest) (answer keysAnswer, err error) {
		body, err := json.Marshal(q)
		if err == nil {
			body, err = r.group.Call(ctx, id, keysCall, body)
		}
		if err == nil {
			err = json.Unmarshal(body, &answer)
		}
		return answer, err
	}
	answer, err := ask(keysRequest{Version: set.Version})
	switch {
	case err == nil && answer.Entries != nil:
		err = r.takeKeys(ctx, answer.Entries)
	case err == nil && set.Serial > 0 && set.Version.After(answer.Version):
		answer, err = ask(keysRequest{set.Version, set.Entries})
	}
	if err != nil {
		answer.Problem = err.Error()
	}
	return answer
}

// surveyKeys asks all replicas whether they, their edge replicas and their proxies have confirmed a set.
func (r *replica) surveyKeys(ctx context.Context, set *keyset.Set) keyset.Survey {
	survey := keyset.Survey{Replicas: map[string]keyset.Report{}, Edges: map[string]map[string]keyset.Report{},
		Fleets: r.fleetsWithKeys(set), Resealed: r.rotation.resealedAt(set.Version)}
	for _, c := range r.db.Clusters() {
		if c.Edge != nil && len(c.Edge.Authority) > 0 && !c.Removing {
			survey.Edges[c.Name] = map[string]keyset.Report{}
		}
	}
	members := r.group.Members()
	answers := make([]keysAnswer, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() { answers[i] = r.askAboutKeys(ctx, m.ID, set) })
	}
	asking.Wait()
	for i, m := range members {
		survey.Replicas[m.ID] = answers[i].Report
		addEdgeReports(survey, answers[i].Edges)
	}
	return survey
}
