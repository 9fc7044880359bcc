// SPDX-License-Identifier: Apache-2.0

package bundle

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fleetgate/fleetgate/cluster/installation"
)

// A bundle holds the last maxLogLines lines of a pod's log, and the last maxLogBytes bytes of a log file.
const maxLogLines, maxLogBytes = 10_000, 2 << 20

// AddCluster adds the Kubernetes objects of an installation and the logs of its replicas. It returns the names of the
// replicas' pods. The timeout applies to each request.
func (b *Bundle) AddCluster(ctx context.Context, user installation.CLIUser, timeout time.Duration) (pods []string) {
	var asking sync.WaitGroup
	ask := func(request func(context.Context)) {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			request(ctx)
		})
	}
	for _, e := range installation.AllEvidence {
		ask(func(ctx context.Context) {
			found, err := user.Gather(ctx, e)
			b.AddJSON(safePath("kubernetes", e.Name+".json"), found, err)
			if err != nil || e != installation.ReplicaPods {
				return
			}
			for _, pod := range found.Items {
				pods = append(pods, pod.GetName())
				ask(func(ctx context.Context) { b.addPodLogs(ctx, user, pod) })
			}
		})
	}
	asking.Wait()
	return pods
}

// addPodLogs adds the log of a pod's first container. If the container has restarted, it also adds the previous log.
func (b *Bundle) addPodLogs(ctx context.Context, user installation.CLIUser, pod unstructured.Unstructured) {
	containers, _, _ := unstructured.NestedSlice(pod.Object, "spec", "containers")
	statuses, _, _ := unstructured.NestedSlice(pod.Object, "status", "containerStatuses")
	if len(containers) == 0 {
		return
	}
	first, _ := containers[0].(map[string]any)
	name, _ := first["name"].(string)
	text, err := user.Log(ctx, pod.GetName(), name, false, maxLogLines)
	b.add(safePath("logs", pod.GetName()+".log"), text, err)
	for _, s := range statuses {
		if s, _ := s.(map[string]any); s["name"] == name && s["restartCount"] != int64(0) {
			text, err := user.Log(ctx, pod.GetName(), name, true, maxLogLines)
			b.add(safePath("logs", pod.GetName()+".previous.log"), text, err)
		}
	}
}

// AddLocalLogs adds the logs in the state directory of `fleetgate dev`. It skips access logs, since they contain
// request URLs.
func (b *Bundle) AddLocalLogs(state string) {
	if _, err := os.Stat(state); err != nil {
		b.add("logs", nil, err)
	}
	for _, pattern := range []string{"*/serve.log", "*/*/envoy.log", "*/*/agent.log"} {
		names, _ := fs.Glob(os.DirFS(state), pattern) // the pattern is valid
		for _, name := range names {
			text, err := readLogTail(filepath.Join(state, name))
			b.add(safePath(strings.Split("logs/"+name, "/")...), text, err)
		}
	}
}

// readLogTail returns the whole lines in the last maxLogBytes of a file.
func readLogTail(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	_, short := f.Seek(-maxLogBytes, io.SeekEnd)
	text, err := io.ReadAll(io.LimitReader(f, maxLogBytes))
	if short == nil {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	return text, err
}
