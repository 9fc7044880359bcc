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

// How much of the end of a log is collected: of a pod, and of a file.
const logLines, logBytes = 10_000, 2 << 20

// AddCluster adds the objects of an installation and the logs of its replicas, and returns the names of their pods.
// Each request may take patience.
func (b *Bundle) AddCluster(ctx context.Context, user installation.CLIUser, patience time.Duration) (pods []string) {
	var asking sync.WaitGroup
	ask := func(request func(context.Context)) {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, patience)
			defer cancel()
			request(ctx)
		})
	}
	for _, e := range installation.AllEvidence {
		ask(func(ctx context.Context) {
			found, err := user.Gather(ctx, e)
			b.AddJSON(file("kubernetes", e.Name+".json"), found, err)
			if err != nil || e != installation.ReplicaPods {
				return
			}
			for _, pod := range found.Items {
				pods = append(pods, pod.GetName())
				ask(func(ctx context.Context) { b.addLogs(ctx, user, pod) })
			}
		})
	}
	asking.Wait()
	return pods
}

// addLogs adds the log of a pod's first container, and after a restart also that of its previous run.
func (b *Bundle) addLogs(ctx context.Context, user installation.CLIUser, pod unstructured.Unstructured) {
	containers, _, _ := unstructured.NestedSlice(pod.Object, "spec", "containers")
	statuses, _, _ := unstructured.NestedSlice(pod.Object, "status", "containerStatuses")
	if len(containers) == 0 {
		return
	}
	first, _ := containers[0].(map[string]any)
	name, _ := first["name"].(string)
	text, err := user.Log(ctx, pod.GetName(), name, false, logLines)
	b.add(file("logs", pod.GetName()+".log"), text, err)
	for _, s := range statuses {
		if s, _ := s.(map[string]any); s["name"] == name && s["restartCount"] != int64(0) {
			text, err := user.Log(ctx, pod.GetName(), name, true, logLines)
			b.add(file("logs", pod.GetName()+".previous.log"), text, err)
		}
	}
}

// AddLocalLogs adds the logs in the state directory of `fleetgate dev`. Access logs stay out, since they have the URLs
// of requests.
func (b *Bundle) AddLocalLogs(state string) {
	if _, err := os.Stat(state); err != nil {
		b.add("logs", nil, err)
	}
	for _, pattern := range []string{"*/serve.log", "*/*/envoy.log", "*/*/agent.log"} {
		names, _ := fs.Glob(os.DirFS(state), pattern) // the pattern is valid
		for _, name := range names {
			text, err := tail(filepath.Join(state, name))
			b.add(file(strings.Split("logs/"+name, "/")...), text, err)
		}
	}
}

// tail returns the whole lines in the last logBytes of a file.
func tail(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	_, short := f.Seek(-logBytes, io.SeekEnd)
	text, err := io.ReadAll(io.LimitReader(f, logBytes))
	if short == nil {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	return text, err
}
