// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

func allReady(ctx context.Context, replicas []*replica) error {
	for _, p := range replicas {
		if err := p.ready(ctx); err != nil {
			return err
		}
	}
	return nil
}

// well returns an error unless all replicas are ready and have the same state, and status finds nothing.
func (r *rig) well(ctx context.Context) error {
	if err := allReady(ctx, append(slices.Clip(r.replicas), r.edge)); err != nil {
		return err
	}
	if err := errors.Join(r.sameState(ctx), r.rightVotes(ctx)); err != nil {
		return err
	}
	findings, err := r.status(ctx, r.replicas[0])
	if err != nil {
		return err
	}
	// A crash is still reported for a while after Envoy has restarted.
	findings = slices.DeleteFunc(findings, func(finding string) bool {
		return envoyFailure.MatchString(finding) &&
			slices.ContainsFunc(r.struck, func(pod string) bool { return strings.Contains(finding, pod) })
	})
	if len(findings) > 0 {
		return fmt.Errorf("status finds %.400q", findings)
	}
	return nil
}

func (r *rig) sameState(ctx context.Context) error {
	states := make([]api.StoreHash, len(r.replicas))
	for i, p := range r.replicas {
		if err := p.call(ctx, "/v1/hash", nil, &states[i]); err != nil {
			return err
		}
	}
	if len(slices.Compact(slices.Clone(states))) > 1 {
		return fmt.Errorf("the replicas' states differ: %v", states)
	}
	return nil
}

// rightVotes returns an error unless the replicas that are meant to work without a vote do so.
func (r *rig) rightVotes(ctx context.Context) error {
	want := len(r.replicas) - len(r.voters())
	if want == 0 {
		return nil
	}
	v, err := r.replicas[0].view(ctx)
	without := slices.DeleteFunc(v.Replicas, func(p api.Replica) bool { return p.Role != "Nonvoter" })
	return expect(len(without) == want, "%d replicas have no vote, want %d (%v)", len(without), want, err)
}

// fleetgate runs a command beside a replica, as kubectl exec does.
func (r *rig) fleetgate(ctx context.Context, at *replica, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, r.limits.heal)
	defer cancel()
	out, messages, err := at.Host.Run(ctx, append([]string{r.program}, args...)...)
	if err != nil {
		return out, fmt.Errorf("fleetgate %s: %w: %s", args[0], err, bytes.TrimSpace(messages))
	}
	return out, nil
}

// status returns the findings of `fleetgate status`. It returns an error if the command itself has failed.
func (r *rig) status(ctx context.Context, at *replica) ([]string, error) {
	out, err := r.fleetgate(ctx, at, "status", "--server", adminAddress, "-o", "json")
	var s api.Status
	if json.Unmarshal(out, &s) != nil || (err == nil) != (len(s.Findings) == 0) {
		return nil, fmt.Errorf("status and its exit code say nothing, or differ (%v)", err)
	}
	return s.Findings, nil
}

// judgeHistory judges the newest entries of the history, which are more than a trial makes.
func (r *rig) judgeHistory(ctx context.Context) error {
	var history []api.Change
	if err := r.replicas[0].call(ctx, "/v1/history?limit=200", nil, &history); err != nil {
		return err
	}
	r.judge.History(time.Now(), history, r.tenants.namespaces)
	return nil
}

// leader returns the replica that leads, as another one knows it.
func (r *rig) leader(ctx context.Context, ask *replica) (*replica, error) {
	v, err := ask.view(ctx)
	for _, p := range r.replicas {
		if idOf(v, p) == v.Leader && v.Leader != "" {
			return p, nil
		}
	}
	return nil, fmt.Errorf("%s knows no leader (%v)", ask.name, err)
}

// idOf returns a replica's ID in the group.
func idOf(v api.View, p *replica) string {
	for _, member := range v.Replicas {
		if member.Raft == p.Host.At(raftPort) {
			return member.ID
		}
	}
	return ""
}

// lead makes a replica the leader. It returns an error until that has happened.
func (r *rig) lead(ctx context.Context, p *replica) error {
	v, err := p.view(ctx)
	if err != nil || v.Leader == idOf(v, p) && v.Leader != "" {
		return err
	}
	err = p.call(ctx, "/v1/replicas/transfer", api.TransferRequest{Replica: idOf(v, p)}, nil)
	return fmt.Errorf("%s does not lead (%v)", p.name, err)
}
