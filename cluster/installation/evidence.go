// SPDX-License-Identifier: Apache-2.0

package installation

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/fleetgate/fleetgate/cluster/fleet"
)

// Evidence selects a list of Kubernetes objects to include in a bug report.
type Evidence struct {
	Name          string
	resource      schema.GroupVersionResource
	selector      string
	allNamespaces bool
}

// ReplicaPods selects the pods of the replicas or of the edge replicas.
var ReplicaPods = Evidence{Name: "pods", resource: pods,
	selector: "app.kubernetes.io/name in (fleetgate, " + edgeName + ")"}

// AllEvidence selects all objects that a bug report needs from the cluster. It includes no Secrets or ConfigMaps.
var AllEvidence = []Evidence{ReplicaPods,
	{Name: "statefulsets", resource: statefulSets},
	{Name: "services", resource: services},
	{Name: "volumes", resource: pods.GroupVersion().WithResource("persistentvolumeclaims")},
	{Name: "events", resource: pods.GroupVersion().WithResource("events")},
	{Name: "envoy-pods", resource: pods, selector: fleet.LabelFleet, allNamespaces: true},
}

// maxEvidenceObjects is the largest number of objects that a bug report includes for one Evidence.
const maxEvidenceObjects = 2000

// Gather lists up to maxEvidenceObjects of the selected objects, for a bug report. It keeps only fields that hold no
// secrets, so it drops annotations, arguments and environment variables.
func (p CLIUser) Gather(ctx context.Context, e Evidence) (*unstructured.UnstructuredList, error) {
	_, client, err := p.connect()
	if err != nil {
		return nil, err
	}
	if e.allNamespaces {
		p.Namespace = ""
	}
	found, err := client.Resource(e.resource).Namespace(p.Namespace).List(ctx,
		metav1.ListOptions{LabelSelector: e.selector, Limit: maxEvidenceObjects})
	if err != nil {
		return nil, err
	}
	for i, o := range found.Items {
		found.Items[i].Object = redactObject(o.Object)
	}
	return found, nil
}

var nonSecretFields = [][]string{{"apiVersion"}, {"kind"}, {"metadata", "name"}, {"metadata", "namespace"},
	{"metadata", "creationTimestamp"}, {"metadata", "deletionTimestamp"}, {"metadata", "labels"}, {"status"},
	{"spec", "nodeName"}, {"spec", "replicas"}, {"spec", "type"}, {"spec", "ports"}, {"spec", "storageClassName"},
	{"involvedObject"}, {"type"}, {"reason"}, {"message"}, {"count"}, {"lastTimestamp"}, {"eventTime"}}

func redactObject(object map[string]any) map[string]any {
	out := map[string]any{}
	for _, path := range nonSecretFields {
		if value, ok, _ := unstructured.NestedFieldNoCopy(object, path...); ok {
			_ = unstructured.SetNestedField(out, value, path...) // This cannot fail, because each parent is a map.
		}
	}
	containers, _, _ := unstructured.NestedSlice(object, "spec", "containers")
	for i, c := range containers {
		c, _ := c.(map[string]any)
		containers[i] = map[string]any{"name": c["name"], "image": c["image"], "resources": c["resources"]}
	}
	if len(containers) > 0 {
		_ = unstructured.SetNestedSlice(out, containers, "spec", "containers")
	}
	return out
}

// Log returns the last lines of a replica container's log. If previous is set, it returns the log from before the
// container's last restart.
func (p CLIUser) Log(ctx context.Context, pod, container string, previous bool, lines int) ([]byte, error) {
	config, _, err := p.connect()
	if err != nil {
		return nil, err
	}
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return nil, err
	}
	server, _, err := rest.DefaultServerUrlFor(config)
	if err != nil {
		return nil, err
	}
	at := server.JoinPath("api/v1/namespaces", p.Namespace, "pods", pod, "log")
	at.RawQuery = url.Values{"container": {container}, "previous": {strconv.FormatBool(previous)},
		"tailLines": {strconv.Itoa(lines)}}.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 32<<20))
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the API server answered %s: %.300s", resp.Status, body)
	}
	return body, err
}
