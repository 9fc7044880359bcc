package provision

import (
	"context"
	"encoding/json"
	"errors"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/xbackend"
)

// selections is a view of the Services that were created for XBackends in a cluster.
type selections struct {
	views  fleets
	client dynamic.NamespaceableResourceInterface
}

var services = schema.GroupVersionResource{Version: "v1", Resource: "services"}

// FollowHeadless implements xbackend.Cluster.
func (c *Client) FollowHeadless(ctx context.Context, changed func(namespace,
	xbackend string)) (xbackend.Services, error) {
	p := c.follow(ctx, services, v1alpha1.LabelXBackend+","+fleet.LabelManagedBy+"="+fleet.ManagedBy, xbackendOf,
		changed)
	return &selections{p, c.client.Resource(services)}, p.wait(ctx)
}

// errNoFleets is reported for an XBackend that selects pods in a namespace where Fleetgate may not create Services.
var errNoFleets = errors.New("Fleetgate may not create Services in this namespace (fleetgate cluster add " +
	"--fleets-in): create a Service for these pods, and name it in the backendRefs")

// in returns the view of a namespace, or nil if Services may not be created there.
func (s *selections) in(namespace string) *provisioned {
	for _, p := range s.views {
		if p.namespace == "" || p.namespace == namespace {
			return p
		}
	}
	return nil
}

func xbackendOf(u *unstructured.Unstructured) (namespace, name string) {
	s, err := service(u)
	if err != nil {
		return u.GetNamespace(), ""
	}
	owner := xbackend.OwnerOf(s)
	return s.Namespace, xbackend.ID(owner.Kind, owner.Name)
}

func service(u *unstructured.Unstructured) (*corev1.Service, error) {
	out := &corev1.Service{}
	return out, runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, out)
}

// Of implements xbackend.Services.
func (s *selections) Of(namespace, xbackend string) []*corev1.Service {
	var out []*corev1.Service
	p := s.in(namespace)
	if p == nil {
		return nil
	}
	for _, u := range p.belonging(namespace, xbackend) {
		if one, err := service(u); err == nil { // always: the API server returned it as a Service
			out = append(out, one)
		}
	}
	return out
}

// Create implements xbackend.Services. It adds the new Service to the view at once: otherwise a second one would be
// created before the watch delivers the first.
func (s *selections) Create(ctx context.Context, made *corev1.Service) error {
	view := s.in(made.Namespace)
	if view == nil {
		return errNoFleets
	}
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(made)
	if err != nil {
		return err
	}
	delete(object, "status")
	u, err := s.client.Namespace(made.Namespace).Create(ctx, &unstructured.Unstructured{Object: object},
		metav1.CreateOptions{FieldManager: fleet.ManagedBy})
	if err != nil {
		return kubeclient.SanitizeError(err)
	}
	if _, there, err := view.Get(u); err != nil || there {
		return err
	}
	return view.Indexer.Add(trimFleet(u))
}

// Change implements xbackend.Services. It leaves alone a Service that was replaced in the meantime.
func (s *selections) Change(ctx context.Context, to *corev1.Service) error {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	type edit struct {
		Op    string `json:"op"`
		Path  string `json:"path"`
		Value any    `json:"value"`
	}
	patch, err := json.Marshal([]edit{
		{"test", "/metadata/uid", to.UID}, {"add", "/metadata/labels", to.Labels},
		{"replace", "/spec/selector", to.Spec.Selector}, {"replace", "/spec/ports", to.Spec.Ports},
	})
	if err != nil {
		return err
	}
	_, err = s.client.Namespace(to.Namespace).Patch(ctx, to.Name, types.JSONPatchType, patch,
		metav1.PatchOptions{FieldManager: fleet.ManagedBy})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return kubeclient.SanitizeError(err)
}

// Delete implements xbackend.Services.
func (s *selections) Delete(ctx context.Context, gone *corev1.Service) error {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	err := s.client.Namespace(gone.Namespace).Delete(ctx, gone.Name,
		metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &gone.UID}})
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return kubeclient.SanitizeError(err)
}
