package dev

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cmd/supervisor"
)

// Cluster is the name of the member cluster that the directory of manifests stands for, if there is only one.
const Cluster = "dev"

// replicaDir returns the directory with a replica's data, configuration and log.
func (in *installation) replicaDir(r savedReplica) string { return filepath.Join(in.State, r.Pod) }

// writeReplica writes a replica's configuration file and certificates.
func (in *installation) writeReplica(r savedReplica) error {
	dir := in.replicaDir(r)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("creating a replica's directory: %w", err)
	}
	if err := in.certs.IssueReplica(dir, r.Pod); err != nil {
		return err
	}
	b, err := yaml.Marshal(in.settings(r))
	if err != nil {
		return err
	}
	return atomicfile.WriteUnsynced(filepath.Join(dir, "serve.yaml"), b, 0o644)
}

// settings returns the content of a replica's configuration file.
func (in *installation) settings(r savedReplica) map[string]any {
	dir := in.replicaDir(r)
	file := func(name string) string { return filepath.Join(dir, name) }
	var peers []string
	for _, p := range in.saved.Replicas {
		peers = append(peers, p.Raft)
	}
	var members []any
	for _, dir := range in.Manifests {
		members = append(members, map[string]any{"name": in.clusterName(dir),
			"dir":        []any{dir, in.memberState("endpoints", dir)},
			"status-dir": in.memberState("status", dir), "address": in.address()})
	}
	out := map[string]any{
		"data-dir": file("data"), "pod": r.Pod, "advertise": r.Raft, "raft-listen": r.Raft, "peers": peers,
		"xds-listen": r.XDS, "xds-advertise": r.XDS, "admin-listen": r.Admin, "admin-advertise": r.Admin,
		"peer-cert": file("peer.crt"), "peer-key": file("peer.key"), "peer-ca": in.certs.Peers.CertFile(),
		"proxy-cert": file("xds.crt"), "proxy-key": file("xds.key"), "proxy-ca": in.certs.Proxies.CertFile(),
		"seal-key-file": filepath.Join(in.State, "seal.key"), "marker-file": filepath.Join(in.State, "founded"),
		"listen-address": in.ListenAddress, "access-log": "/dev/stdout", "log-format": "text",
		"cluster": members,
	}
	if len(in.Manifests) > 0 {
		out["global-policies-from"] = in.clusterName(in.Manifests[0]) + "/fleetgate-system"
	}
	for _, s := range in.ServeSettings {
		name, value, _ := strings.Cut(s, "=")
		out[name] = value
	}
	return out
}

// address returns the address that the status of Gateways shows.
func (in *installation) address() string {
	if ip := net.ParseIP(in.ListenAddress); ip.IsUnspecified() {
		return "127.0.0.1"
	}
	return in.ListenAddress
}

// process returns the process of a replica.
func (in *installation) process(r savedReplica) *supervisor.Process {
	dir := in.replicaDir(r)
	return &supervisor.Process{Name: r.Pod, Path: in.Executable,
		Args: []string{"serve", "--config", filepath.Join(dir, "serve.yaml")},
		Env:  cleanEnvironment(os.Environ()), Dir: dir, Stdout: "serve.log", Stderr: "serve.log",
		Exited: in.giveUpOn(r)}
}

// startAttempts is how many times dev starts a replica before it gives up. It applies until all replicas have been
// ready.
const startAttempts = 3

// giveUpOn returns the function that counts the exits of a replica, and reports the last attempt to awaitReady.
func (in *installation) giveUpOn(r savedReplica) func(error, time.Duration) {
	return atLastAttempt(filepath.Join(in.replicaDir(r), "serve.log"), func(why string) {
		in.cannotStart <- fmt.Errorf("%s cannot start %s", r.Pod, why)
	})
}

// atLastAttempt returns a function that counts the exits of a process. At exit number startAttempts, it reports the
// reason, and what the process has logged in that attempt.
func atLastAttempt(log string, report func(why string)) func(error, time.Duration) {
	exits, logged := 0, int64(0)
	return func(reason error, _ time.Duration) {
		before := logged
		if info, err := os.Stat(log); err == nil {
			logged = info.Size()
		}
		exits++
		if exits == startAttempts {
			report(fmt.Sprintf("(%v); its log, %s, ends with:\n%s", reason, shown(log), tail(log, min(logged-before, 2000))))
		}
	}
}

// cleanEnvironment removes Fleetgate's variables from an environment. They configure this command, not its replicas.
func cleanEnvironment(env []string) []string {
	var out []string
	for _, e := range env {
		if !strings.HasPrefix(e, "FLEETGATE_") {
			out = append(out, e)
		}
	}
	return out
}

// awaitReady waits until every replica is ready. It fails if one keeps exiting, or is not ready in a minute.
func (in *installation) awaitReady(ctx context.Context) error {
	deadline := time.Now().Add(time.Minute)
	for _, r := range in.saved.Replicas {
		for err := in.ready(ctx, r); err != nil; err = in.ready(ctx, r) {
			if ctx.Err() != nil {
				return nil
			}
			if time.Now().After(deadline) {
				log := filepath.Join(in.replicaDir(r), "serve.log")
				return fmt.Errorf("%s did not become ready: %w; the end of its log, %s, says why:\n%s", r.Pod, err, log,
					tail(log, 2000))
			}
			select {
			case <-ctx.Done():
			case err := <-in.cannotStart:
				return err
			case <-time.After(50 * time.Millisecond):
			}
		}
		in.say("%s is ready: admin %s, xDS %s", r.Pod, r.Admin, r.XDS)
	}
	return nil
}

// ready returns an error if a replica is not ready.
func (in *installation) ready(ctx context.Context, r savedReplica) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_, err := in.group.Get(ctx, r.Admin, "/readyz")
	return err
}

// tail returns the last n bytes of a file.
func tail(file string, n int64) string {
	f, err := os.Open(file)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = f.Close() }()
	if info, err := f.Stat(); err == nil && info.Size() > n {
		_, _ = f.Seek(-n, io.SeekEnd)
	}
	b, _ := io.ReadAll(f)
	return strings.TrimSpace(string(b))
}
