// SPDX-License-Identifier: Apache-2.0

package load

import (
	"context"
	"encoding/json"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

type fields = map[string]any

// createCustom creates a custom resource that has the same name and namespace as the route.
func (a *Client) createCustom(ctx context.Context, r Route, resource schema.GroupVersionResource, kind string,
	spec fields) error {
	o := &unstructured.Unstructured{Object: fields{"spec": spec}}
	o.SetGroupVersionKind(resource.GroupVersion().WithKind(kind))
	o.SetName(r.Name)
	a.mark(o)
	if _, err := a.any.Resource(resource).Namespace(r.Namespace).Create(ctx, o, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("creating a %s: %w", kind, err)
	}
	return nil
}

// patch merges fields into the spec of the custom resource that has the same name and namespace as the route.
func (a *Client) patch(ctx context.Context, r Route, resource schema.GroupVersionResource, spec fields) error {
	patch, err := json.Marshal(fields{"spec": spec})
	if err == nil {
		_, err = a.any.Resource(resource).Namespace(r.Namespace).Patch(ctx, r.Name, types.MergePatchType, patch,
			metav1.PatchOptions{})
	}
	return err
}
