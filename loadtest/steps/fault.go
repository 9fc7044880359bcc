// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// measureRecovery injects a fault while a route receives requests. It then changes the route, and measures the time
// from the end of the fault, or from the fault itself if it is momentary, to the first response by that change.
func measureRecovery(ctx context.Context, b *study.Bench, fault func(context.Context) (time.Time, error)) error {
	size, backend := sizeOf(b), b.Subject.Load.Target.Backend
	return underTraffic(ctx, b, backend, 5*time.Millisecond, func(t *traffic) error {
		defer t.tally.record(b, size)
		since, err := fault(ctx)
		if err != nil {
			return err
		}
		_, seen, err := t.change(ctx, backend)
		if err != nil {
			return err
		}
		b.Record("recovery", size, seen.Sub(since).Seconds())
		b.Event("%s: changes are live again", b.Subject.Name)
		return nil
	})
}

// repeat calls do n times. Before each call and at the end, it waits until the control plane and the proxies are ready.
func repeat(ctx context.Context, b *study.Bench, n int, do func() error) error {
	for i := range n {
		if err := waitReady(ctx, b); err != nil {
			return err
		}
		if err := do(); err != nil || ctx.Err() != nil {
			return err
		}
		b.Progress(float64(i+1) / float64(n))
	}
	return waitReady(ctx, b)
}

func kubectl(b *study.Bench) install.Kubectl {
	return install.Kubectl{Rig: b.Subject.Local.Rig, Cluster: b.Subject.Local.Cluster, Progress: io.Discard}
}

// waitReady waits until all pods of the control plane and of the proxies are ready.
func waitReady(ctx context.Context, b *study.Bench) error {
	for _, pods := range []string{b.Subject.Local.ControlPlane, b.Subject.Local.Proxies} {
		namespace, _, _ := strings.Cut(pods, "/")
		_, err := kubectl(b).Ask(ctx, "-n", namespace, "wait", "--for=condition=Ready", "pods", "--all", "--timeout=2m")
		if err != nil {
			return err
		}
	}
	return nil
}

// killLeader kills the leader with SIGKILL.
type killLeader struct{ Times int }

func (s *killLeader) Estimate() time.Duration { return time.Duration(s.Times) * 10 * time.Second }

func (s *killLeader) Run(ctx context.Context, b *study.Bench) error {
	return repeat(ctx, b, s.Times, func() error {
		return measureRecovery(ctx, b, func(ctx context.Context) (time.Time, error) {
			pods, err := leader(ctx, b)
			if err != nil {
				return time.Time{}, err
			}
			at := time.Now()
			b.Event("%s: %s killed", b.Subject.Name, pods)
			return at, b.Subject.Local.Rig.SignalContainers(ctx, b.Subject.Local.Cluster.Name, pods, "KILL")
		})
	})
}

// leader returns the leader's pod. For control planes other than Fleetgate, it returns a pattern that matches all pods.
func leader(ctx context.Context, b *study.Bench) (string, error) {
	if b.Subject.Name != result.Fleetgate {
		return b.Subject.Local.ControlPlane, nil
	}
	status, err := kubectl(b).Ask(ctx, "-n", install.Namespace, "exec", "fleetgate-0", "--", "fleetgate", "status",
		"-o",
		"json")
	if err != nil && status == "" { // it also ends with an error if it has findings
		return "", err
	}
	var parsed struct {
		Leader string `json:"leader"` // the pod's name and a suffix, which distinguishes its volume from earlier ones
	}
	if err := json.Unmarshal([]byte(status), &parsed); err != nil || parsed.Leader == "" {
		return "", fmt.Errorf("fleetgate status reports no leader: %s", status)
	}
	return install.Namespace + "/" + parsed.Leader[:strings.LastIndex(parsed.Leader, "-")], nil
}

// apiOutage stops the API server for some time.
type apiOutage struct{ For time.Duration }

func (s *apiOutage) Estimate() time.Duration { return s.For + 10*time.Second }

func (s *apiOutage) Run(ctx context.Context, b *study.Bench) error {
	return repeat(ctx, b, 1, func() error {
		return measureRecovery(ctx, b, func(ctx context.Context) (time.Time, error) {
			if err := stopAPI(ctx, b); err != nil {
				return time.Time{}, err
			}
			sleep(ctx, s.For)
			return startAPI(ctx, b)
		})
	})
}

// stopAPI stops the API server, and also the controller manager, which would otherwise mark all pods as not ready when
// the API server comes back after a while.
func stopAPI(ctx context.Context, b *study.Bench) error {
	b.Event("API server stopped")
	l := b.Subject.Local
	for _, component := range []string{"kube-controller-manager", "kube-apiserver"} {
		if err := l.Rig.Stop(ctx, l.Cluster.Name, component); err != nil {
			return err
		}
	}
	return nil
}

// startAPI returns when the API server is ready. It does so even if the run was interrupted, because the cleanup needs
// the API server.
func startAPI(ctx context.Context, b *study.Bench) (time.Time, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepTimeout)
	defer cancel()
	l := b.Subject.Local
	if err := l.Rig.Start(ctx, l.Cluster.Name, "kube-apiserver"); err != nil {
		return time.Time{}, err
	}
	for {
		_, err := b.Subject.Load.Core.Discovery().RESTClient().Get().AbsPath("/readyz").DoRaw(ctx)
		if err == nil {
			break
		}
		if !sleep(ctx, 50*time.Millisecond) {
			return time.Time{}, fmt.Errorf("the API server is not ready: %w", err)
		}
	}
	at := time.Now()
	b.Event("API server ready")
	return at, l.Rig.Start(ctx, l.Cluster.Name, "kube-controller-manager")
}

// coldRestart kills all replicas and all proxies at the same time, while the API server is down. It measures the time
// from the restart of their processes to the first correct response. If there is none, it skips the remaining restarts.
type coldRestart struct{ Times int }

func (s *coldRestart) Estimate() time.Duration { return time.Duration(s.Times) * 20 * time.Second }

func (s *coldRestart) Run(ctx context.Context, b *study.Bench) error {
	serves := true
	return repeat(ctx, b, s.Times, func() error {
		if !serves {
			return nil
		}
		size := sizeOf(b)
		return underTraffic(ctx, b, b.Subject.Load.Target.Backend, 5*time.Millisecond, func(t *traffic) (err error) {
			serves, err = s.restartAll(ctx, b, t, size)
			return err
		})
	})
}

// restartAll restarts everything once, and reports whether requests were answered afterwards.
func (s *coldRestart) restartAll(ctx context.Context, b *study.Bench, t *traffic, size map[string]int) (serves bool,
	err error) {
	if err := stopAPI(ctx, b); err != nil {
		return false, err
	}
	defer func() {
		if _, failed := startAPI(ctx, b); err == nil {
			err = failed
		}
	}()
	b.Event("%s: all replicas and proxies killed", b.Subject.Name)
	restored := t.restored()
	started, err := restart(ctx, b.Subject.Local)
	if err != nil {
		return false, err
	}
	right, err := wait(ctx, restored, "an answer of 200")
	if err != nil {
		b.Note("%s does not serve after a restart without the API server: %v", b.Subject.Name, err)
		return false, ctx.Err()
	}
	b.Record("recovery", size, right.Sub(started).Seconds())
	b.Event("%s: requests are answered again", b.Subject.Name)
	return true, nil
}

// restart kills the containers of the control plane and the proxies, and waits until the kubelet has restarted both. It
// returns the time at which the first process of each was running.
func restart(ctx context.Context, l *study.Installation) (time.Time, error) {
	work, ctx := errgroup.WithContext(ctx)
	var first [2]time.Time
	for i, pods := range []string{l.ControlPlane, l.Proxies} {
		work.Go(func() error {
			if err := l.Rig.KillContainers(ctx, l.Cluster.Name, pods); err != nil {
				return err
			}
			var err error
			first[i], err = firstStart(l, pods)
			return err
		})
	}
	err := work.Wait()
	return slices.MaxFunc(first[:], time.Time.Compare), err
}

// firstStart returns the start time of the oldest running container. The kubelet writes a file when it starts a
// container.
func firstStart(l *study.Installation, pods string) (time.Time, error) {
	files, err := filepath.Glob(filepath.Join(l.Cluster.Dir, "kubelet", "pids", pods, "*"))
	var first time.Time
	for _, f := range files {
		file, failed := os.Stat(f)
		if failed != nil {
			return first, failed
		}
		if at := file.ModTime(); first.IsZero() || at.Before(first) {
			first = at
		}
	}
	return first, err
}

// scaleReplicas scales the control plane to another number of replicas and back, while a route is changed continuously.
type scaleReplicas struct {
	To  int
	For time.Duration // time with that number of replicas
}

func (s *scaleReplicas) Estimate() time.Duration { return s.For + 20*time.Second }

func (s *scaleReplicas) Run(ctx context.Context, b *study.Bench) error {
	if b.Subject.Name != result.Fleetgate {
		b.Note("%s is not scaled: this step supports only Fleetgate.", b.Subject.Name)
		return nil
	}
	before, err := kubectl(b).Ask(ctx, "-n", install.Namespace, "get", "statefulset/fleetgate", "-o",
		"jsonpath={.spec.replicas}")
	if err != nil {
		return err
	}
	size := sizeOf(b)
	return underTraffic(ctx, b, b.Subject.Load.Target.Backend, 5*time.Millisecond, func(t *traffic) error {
		defer t.tally.record(b, size)
		return s.scale(ctx, b, t, before, size)
	})
}

func (s *scaleReplicas) scale(ctx context.Context, b *study.Bench, t *traffic, before string,
	size map[string]int) error {
	scaling, stop := context.WithCancel(ctx)
	scaled := make(chan error, 1)
	go func() {
		err := scale(scaling, b, fmt.Sprint(s.To))
		sleep(scaling, s.For)
		// Restore the number of replicas even if the run is interrupted.
		scaled <- errors.Join(err, scale(context.WithoutCancel(ctx), b, before))
	}()
	for {
		written, seen, err := t.change(ctx, b.Subject.Load.Target.Backend)
		if err != nil {
			stop()
			return errors.Join(err, <-scaled)
		}
		b.Record("change-visible", size, max(0, seen.Sub(written)).Seconds())
		select {
		case err := <-scaled:
			stop()
			return err
		case <-time.After(100 * time.Millisecond):
		}
	}
}

func scale(ctx context.Context, b *study.Bench, replicas string) error {
	b.Event("scaling to %s replicas", replicas)
	for _, args := range [][]string{
		{"scale", "statefulset/fleetgate", "--replicas=" + replicas},
		{"rollout", "status", "statefulset/fleetgate", "--timeout=3m"},
	} {
		if _, err := kubectl(b).Ask(ctx, append([]string{"-n", install.Namespace}, args...)...); err != nil {
			return err
		}
	}
	b.Event("%s replicas are ready", replicas)
	return nil
}
