// Package installation gives a replica access to its own installation: the namespace in which the replicas share keys,
// the rights that it must not lose too early, the users who may use its admin port, and the member clusters that
// objects and files declare.
package installation

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// Namespace is the namespace in which the replicas run. They use it to agree on values: an object is created only once,
// by the first replica that tries.
type Namespace struct {
	client    dynamic.Interface
	namespace string
}

var (
	secrets    = schema.GroupVersionResource{Version: "v1", Resource: "secrets"}
	configMaps = schema.GroupVersionResource{Version: "v1", Resource: "configmaps"}
)

// NewNamespace returns the Namespace for a namespace of the cluster that c connects to.
func NewNamespace(c *rest.Config, replica, namespace string) (*Namespace, error) {
	client, err := dynamic.NewForConfig(kubeclient.Prepare(c, replica))
	if err != nil {
		return nil, fmt.Errorf("namespace %s: %w", namespace, err)
	}
	return &Namespace{client: client, namespace: namespace}, nil
}

// Secret returns the content of a Secret. If it does not exist, Secret creates it with the result of make. The first
// replica to create it decides for all.
func (n *Namespace) Secret(ctx context.Context, name string, make func() (map[string][]byte, error)) (map[string][]byte,
	error) {
	client := n.client.Resource(secrets).Namespace(n.namespace)
	for {
		old, err := client.Get(ctx, name, metav1.GetOptions{})
		if err == nil {
			return secretData(old)
		}
		if !apierrors.IsNotFound(err) {
			return nil, fmt.Errorf("reading Secret %s/%s: %w", n.namespace, name, err)
		}
		data, err := make()
		if err != nil {
			return nil, err
		}
		_, err = client.Create(ctx, &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "v1", "kind": "Secret", "type": "Opaque", "metadata": map[string]any{"name": name},
			"data": encodeData(data),
		}}, metav1.CreateOptions{})
		if err != nil && !apierrors.IsAlreadyExists(err) {
			return nil, fmt.Errorf("creating Secret %s/%s: %w", n.namespace, name, err)
		}
	}
}

// ChangeSecret reads a Secret, and replaces its content with the result of change, unless that is nil. It fails if the
// Secret was changed in between.
func (n *Namespace) ChangeSecret(ctx context.Context, name string,
	change func(map[string][]byte) (map[string][]byte, error)) error {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	client := n.client.Resource(secrets).Namespace(n.namespace)
	secret, err := client.Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("reading Secret %s/%s: %w", n.namespace, name, err)
	}
	data, err := secretData(secret)
	if err == nil {
		data, err = change(data)
	}
	if err != nil || data == nil {
		return err
	}
	secret.Object["data"] = encodeData(data)
	if _, err := client.Update(ctx, secret, metav1.UpdateOptions{}); err != nil {
		return fmt.Errorf("writing Secret %s/%s: %w", n.namespace, name, err)
	}
	return nil
}

func encodeData(data map[string][]byte) map[string]any {
	encoded := map[string]any{}
	for k, v := range data {
		encoded[k] = base64.StdEncoding.EncodeToString(v)
	}
	return encoded
}

func secretData(s *unstructured.Unstructured) (map[string][]byte, error) {
	encoded, _, err := unstructured.NestedStringMap(s.Object, "data")
	if err != nil {
		return nil, fmt.Errorf("Secret %s/%s: %w", s.GetNamespace(), s.GetName(), err)
	}
	out := map[string][]byte{}
	for k, v := range encoded {
		if out[k], err = base64.StdEncoding.DecodeString(v); err != nil {
			return nil, fmt.Errorf("Secret %s/%s: key %s: %w", s.GetNamespace(), s.GetName(), k, err)
		}
	}
	return out, nil
}

// Marker is a ConfigMap that is created only once. It implements group.Marker.
type Marker struct {
	Namespace *Namespace
	Name      string
}

const markerKey = "group"

// Create stores id if the ConfigMap does not exist yet (won); otherwise it returns the existing value.
func (m Marker) Create(ctx context.Context, id string) (won bool, existing string, err error) {
	client := m.Namespace.client.Resource(configMaps).Namespace(m.Namespace.namespace)
	_, err = client.Create(ctx, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"name": m.Name},
		"data": map[string]any{markerKey: id},
	}}, metav1.CreateOptions{})
	if err == nil {
		return true, id, nil
	}
	if !apierrors.IsAlreadyExists(err) {
		return false, "", fmt.Errorf("group marker: creating ConfigMap %s/%s: %w", m.Namespace.namespace, m.Name, err)
	}
	old, err := client.Get(ctx, m.Name, metav1.GetOptions{})
	if err != nil {
		return false, "", fmt.Errorf("group marker: reading ConfigMap %s/%s: %w", m.Namespace.namespace, m.Name, err)
	}
	existing, _, _ = unstructured.NestedString(old.Object, "data", markerKey)
	return false, existing, nil
}

// Publish creates or replaces a ConfigMap, for everyone who may read the namespace.
func (n *Namespace) Publish(ctx context.Context, name string, data map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	client := n.client.Resource(configMaps).Namespace(n.namespace)
	values := map[string]any{}
	for k, v := range data {
		values[k] = v
	}
	want := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "ConfigMap",
		"metadata": map[string]any{"name": name}, "data": values}}
	_, err := client.Create(ctx, want, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		_, err = client.Update(ctx, want, metav1.UpdateOptions{})
	}
	if err != nil {
		return fmt.Errorf("writing ConfigMap %s/%s: %w", n.namespace, name, err)
	}
	return nil
}

// SetEntry sets one entry of an existing ConfigMap.
func (n *Namespace) SetEntry(ctx context.Context, name, key, value string) error {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	patch, err := json.Marshal(map[string]any{"data": map[string]string{key: value}})
	if err == nil {
		_, err = n.client.Resource(configMaps).Namespace(n.namespace).Patch(ctx, name, types.MergePatchType, patch,
			metav1.PatchOptions{})
	}
	if err != nil {
		return fmt.Errorf("writing ConfigMap %s/%s: %w", n.namespace, name, err)
	}
	return nil
}
