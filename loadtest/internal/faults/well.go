// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

func checkAllReady(ctx context.Context, replicas []*replica) error {
	for _, p := range replicas {
		if err := p.checkReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

var waitingRollout = regexp.MustCompile(`rollout of .*: Waiting: replica \S+ has version `)

// checkHealthy returns an error unless all replicas are ready and have the same state, and fleetgate status reports no
// findings.
func (r *rig) checkHealthy(ctx context.Context) error {
	if err := checkAllReady(ctx, slices.Concat(r.replicas, r.edges)); err != nil {
		return err
	}
	if err := errors.Join(r.checkSameState(ctx), r.checkNonVoters(ctx)); err != nil {
		return err
	}
	findings, err := r.statusFindings(ctx, r.replicas[0])
	if err != nil {
		return err
	}
	// A crash is still reported for a while after Envoy has restarted.
	findings = slices.DeleteFunc(findings, func(finding string) bool {
		return envoyFailure.MatchString(finding) &&
			slices.ContainsFunc(r.crashedPods, func(pod string) bool { return strings.Contains(finding, pod) })
	})
	// The study finishes an upgrade only once the group is healthy, so until then the Envoys' rollout is expected to
	// wait.
	if slices.ContainsFunc(r.replicas, func(p *replica) bool { return p.Args[0] != r.replicas[0].Args[0] }) {
		findings = slices.DeleteFunc(findings, waitingRollout.MatchString)
	}
	if len(findings) > 0 {
		return fmt.Errorf("status finds %.400q", findings)
	}
	return nil
}

func (r *rig) checkSameState(ctx context.Context) error {
	states := make([]api.StoreHash, len(r.replicas))
	for i, p := range r.replicas {
		if err := p.callAdmin(ctx, "/v1/hash", nil, &states[i]); err != nil {
			return err
		}
	}
	if len(slices.Compact(slices.Clone(states))) > 1 {
		return fmt.Errorf("the replicas' states differ: %v", states)
	}
	return nil
}

// checkNonVoters returns an error unless the group has the intended number of non-voting replicas.
func (r *rig) checkNonVoters(ctx context.Context) error {
	want := len(r.replicas) - len(r.voters())
	if want == 0 {
		return nil
	}
	v, err := r.replicas[0].getView(ctx)
	without := slices.DeleteFunc(v.Replicas, func(p api.Replica) bool { return p.Role != "Nonvoter" })
	return expect(len(without) == want, "%d replicas have no vote, want %d (%v)", len(without), want, err)
}

// runFleetgate runs a fleetgate command on a replica's host, as kubectl exec would.
func (r *rig) runFleetgate(ctx context.Context, at *replica, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, r.limits.heal)
	defer cancel()
	out, messages, err := at.Host.Run(ctx, append([]string{r.program}, args...)...)
	if err != nil {
		return out, fmt.Errorf("fleetgate %s: %w: %s", args[0], err, bytes.TrimSpace(messages))
	}
	return out, nil
}

// statusFindings returns the findings of `fleetgate status`. It returns an error if the command itself has failed.
func (r *rig) statusFindings(ctx context.Context, at *replica) ([]string, error) {
	out, err := r.runFleetgate(ctx, at, "status", "--server", adminAddress, "-o", "json")
	var s api.Status
	if json.Unmarshal(out, &s) != nil || (err == nil) != (len(s.Findings) == 0) {
		return nil, fmt.Errorf("status and its exit code say nothing, or differ (%v)", err)
	}
	return s.Findings, nil
}

// judgeHistory checks the newest entries of the group's change history. It reads more entries than one trial creates.
func (r *rig) judgeHistory(ctx context.Context) error {
	var history []api.Change
	if err := r.replicas[0].callAdmin(ctx, "/v1/history?limit=200", nil, &history); err != nil {
		return err
	}
	r.judge.CheckHistory(time.Now(), history, r.tenants.namespaces)
	return nil
}

// findLeader returns the replica that observer considers the leader.
func (r *rig) findLeader(ctx context.Context, observer *replica) (*replica, error) {
	v, err := observer.getView(ctx)
	for _, p := range r.replicas {
		if replicaID(v, p) == v.Leader && v.Leader != "" {
			return p, nil
		}
	}
	return nil, fmt.Errorf("%s knows no leader (%v)", observer.name, err)
}

// replicaID returns a replica's ID in the group.
func replicaID(v api.View, p *replica) string {
	for _, member := range v.Replicas {
		if member.Raft == p.raftAddress() {
			return member.ID
		}
	}
	return ""
}

// makeLeader returns nil if p is the leader. Otherwise it requests a leadership transfer to p and returns an error, so
// that callers can poll it.
func (r *rig) makeLeader(ctx context.Context, p *replica) error {
	v, err := p.getView(ctx)
	if err != nil || v.Leader == replicaID(v, p) && v.Leader != "" {
		return err
	}
	err = p.callAdmin(ctx, "/v1/replicas/transfer", api.TransferRequest{Replica: replicaID(v, p)}, nil)
	return fmt.Errorf("%s does not lead (%v)", p.name, err)
}
