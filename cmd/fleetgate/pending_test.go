// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// TestAMissingStorageClassIsNamed creates the objects that the controllers and the scheduler would create for an
// installation whose StorageClass is missing.
func TestAMissingStorageClassIsNamed(t *testing.T) {
	t.Parallel()
	const (
		core   = "/api/v1/namespaces/fleetgate-system"
		labels = "{app.kubernetes.io/name: fleetgate}"
		pod    = `spec: {containers: [{name: a, image: a}],
  volumes: [{name: data, persistentVolumeClaim: {claimName: data-fleetgate-0}}]}`
	)
	server := apiserver.Start(t)
	server.Apply(core, "{apiVersion: v1, kind: Namespace, metadata: {name: fleetgate-system}}")
	server.Apply("/apis/apps/v1/namespaces/fleetgate-system/statefulsets/fleetgate", `{apiVersion: apps/v1,
  kind: StatefulSet, metadata: {name: fleetgate}, spec: {selector: {matchLabels: `+labels+`},
  template: {metadata: {labels: `+labels+`}, `+pod+`}}}`)
	server.Apply(core+"/persistentvolumeclaims/data-fleetgate-0", `{apiVersion: v1, kind: PersistentVolumeClaim,
  metadata: {name: data-fleetgate-0},
  spec: {storageClassName: local-path, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`)
	server.Apply(core+"/pods/fleetgate-0",
		"{apiVersion: v1, kind: Pod, metadata: {name: fleetgate-0, labels: "+labels+"}, "+pod+"}")
	server.Apply(core+"/pods/fleetgate-0/status", `{apiVersion: v1, kind: Pod, metadata: {name: fleetgate-0},
  status: {conditions: [{type: PodScheduled, status: "False", reason: Unschedulable}]}}`)
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(kubeconfig, []byte(server.Kubeconfig(apiserver.AdminToken)), 0o600); err != nil {
		t.Fatal(err)
	}
	for command, want := range map[string]int{"status": exitNotReached, "check": exitFindings} {
		code, stdout, stderr := runHere(t, "--kubeconfig", kubeconfig, command)
		said := strings.Join(strings.Fields(stdout+stderr), " ")
		if code != want || !strings.Contains(said, "there is no StorageClass local-path") ||
			!strings.Contains(said, "has started no replica") || strings.Contains(said, "add a node") ||
			strings.Contains(said, "no installation was found") {
			t.Errorf("%s: exit code %d, want %d:\n%s%s", command, code, want, stdout, stderr)
		}
	}
}
