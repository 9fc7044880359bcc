// Package provision creates the objects that Fleetgate runs in a member cluster: those of fleets, and the Services of
// XBackends. It also determines which pod requests a certificate, and which Gateway that pod belongs to.
package provision

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"slices"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/metadata"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/scope"
	"github.com/fleetgate/fleetgate/cluster/xbackend"
)

// Client provisions the objects of fleets in a member cluster, and looks up their pods. It applies and watches
// unstructured objects, without Go types: it compares fields, and must not drop those that it does not know.
type Client struct {
	name     string
	client   dynamic.Interface
	metadata metadata.Interface
	log      *slog.Logger
	scope    scope.Scope
	budget   *kubeclient.Budget
	link     kubeclient.Link

	// creating keeps two Gateways of a namespace from both finding that a name is free. Namespaces share the locks.
	creating [64]sync.Mutex

	mu      sync.Mutex
	known   types.UID       // of the cluster, "" = not known yet
	blocked map[string]bool // resources that cannot be followed; see note
}

var (
	_ fleet.Cluster    = (*Client)(nil)
	_ xbackend.Cluster = (*Client)(nil)
)

// New returns a Client that does not connect before its first request.
func New(c kubeclient.Cluster) (*Client, error) {
	config := kubeclient.Prepare(c.Connect, c.Replica)
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("member cluster %s: %w; correct its kubeconfig", c.Name, err)
	}
	names, err := metadata.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("member cluster %s: %w; correct its kubeconfig", c.Name, err)
	}
	return &Client{name: c.Name, client: client, metadata: names, log: c.Log(), scope: c.Scope,
		budget: kubeclient.NewBudget(c.MaxObjects, c.MaxBytes), blocked: map[string]bool{}, known: c.UID}, nil
}

var (
	namespaces   = schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}
	pods         = schema.GroupVersionResource{Version: "v1", Resource: "pods"}
	applyOptions = metav1.PatchOptions{FieldManager: fleet.ManagedBy, Force: new(true)}
	handOver     = metav1.PatchOptions{FieldManager: fleet.ManagedBy + "-replicas"}
	belongsTo    = "owner" // index by namespace and name of the Gateway or XBackend
	errNotByUs   = errors.New("it already exists and was not created by Fleetgate: rename it, or the Gateway")
	errNameTaken = errors.New("it belongs to another Gateway or an XBackend: change service.name in the EnvoyFleet " +
		"of the GatewayClass, or use another class")
)

func resourceOf(kind string) (schema.GroupVersionResource, error) {
	for _, k := range fleet.Kinds {
		if k.Kind == kind {
			return k.GroupVersion().WithResource(k.Resource), nil
		}
	}
	return schema.GroupVersionResource{}, fmt.Errorf("a fleet has no objects of kind %s", kind)
}

// Apply implements fleet.Cluster by server-side apply. It takes over our fields from other field managers, but does not
// take over an object that Fleetgate did not create, or created for another Gateway.
func (c *Client) Apply(ctx context.Context, o fleet.Object, create bool) error {
	return kubeclient.SanitizeError(c.apply(ctx, o, create))
}

func (c *Client) apply(ctx context.Context, o fleet.Object, create bool) error {
	resource, err := resourceOf(o.Kind())
	if err != nil {
		return err
	}
	if _, gateway := o.GatewayOf(); create && gateway != "" && o.Kind() == "Service" {
		lock := &c.creating[int(crc32.ChecksumIEEE([]byte(o.Namespace())))%len(c.creating)]
		lock.Lock()
		defer lock.Unlock()
	}
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	client := c.client.Resource(resource).Namespace(o.Namespace())
	if create {
		if err := checkNameIsFree(ctx, client, o); err != nil {
			return err
		}
	}
	if o.Kind() == v1alpha1.KindDeployment && !create {
		if err := keepReplicas(ctx, client, o); err != nil {
			return err
		}
	}
	raw, err := json.Marshal(o)
	if err != nil {
		return err
	}
	_, err = client.Patch(ctx, o.Name(), types.ApplyPatchType, raw, applyOptions)
	return err
}

// checkNameIsFree returns an error if an object with the name of o exists, and belongs to somebody else.
func checkNameIsFree(ctx context.Context, client dynamic.ResourceInterface, o fleet.Object) error {
	old, err := client.Get(ctx, o.Name(), metav1.GetOptions{})
	switch _, gateway := o.GatewayOf(); {
	case apierrors.IsNotFound(err):
		return nil
	case err != nil:
		return err
	case old.GetLabels()[fleet.LabelManagedBy] != fleet.ManagedBy:
		return errNotByUs
	case old.GetAnnotations()[fleet.AnnotationGateway] != gateway:
		return errNameTaken
	}
	return nil
}

// keepReplicas preserves the number of replicas when we start to leave it to an autoscaler. The API server resets a
// field that its only manager no longer applies, in this case to one Envoy; so we first hand the field over to another
// manager (Kubernetes: "Server-Side Apply", "Transferring ownership").
func keepReplicas(ctx context.Context, client dynamic.ResourceInterface, o fleet.Object) error {
	if _, ours, err := unstructured.NestedFieldNoCopy(o, "spec", "replicas"); ours || err != nil {
		return err
	}
	old, err := client.Get(ctx, o.Name(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	replicas, _, err := unstructured.NestedInt64(old.Object, "spec", "replicas")
	if err != nil || !slices.ContainsFunc(old.GetManagedFields(), appliesReplicas) {
		return err
	}
	raw, err := json.Marshal(map[string]any{
		"apiVersion": o["apiVersion"], "kind": o["kind"], "metadata": map[string]any{"name": o.Name()},
		"spec": map[string]any{"replicas": replicas},
	})
	if err != nil {
		return err
	}
	_, err = client.Patch(ctx, o.Name(), types.ApplyPatchType, raw, handOver)
	if apierrors.IsConflict(err) { // another manager has changed the field, and now owns it
		return nil
	}
	return err
}

// appliesReplicas reports whether an entry of managedFields shows that we own spec.replicas.
func appliesReplicas(m metav1.ManagedFieldsEntry) bool {
	var fields struct {
		Spec struct {
			Replicas *struct{} `json:"f:replicas"`
		} `json:"f:spec"`
	}
	return m.Manager == fleet.ManagedBy && m.FieldsV1 != nil && json.Unmarshal(m.FieldsV1.Raw, &fields) == nil &&
		fields.Spec.Replicas != nil
}

// Delete implements fleet.Cluster. If the object was replaced by another one of the same name in the meantime, it
// deletes nothing.
func (c *Client) Delete(ctx context.Context, o fleet.Object) error {
	resource, err := resourceOf(o.Kind())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	uid := (&unstructured.Unstructured{Object: o}).GetUID()
	background := metav1.DeletePropagationBackground
	err = c.client.Resource(resource).Namespace(o.Namespace()).Delete(ctx, o.Name(), metav1.DeleteOptions{
		Preconditions: &metav1.Preconditions{UID: &uid}, PropagationPolicy: &background})
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return kubeclient.SanitizeError(err)
}

// RemoveAll deletes everything that Fleetgate has created in the cluster.
func (c *Client) RemoveAll(ctx context.Context) error {
	if err := c.checkIdentity(ctx); err != nil {
		return err
	}
	var errs []error
	for _, k := range fleet.Kinds {
		for _, namespace := range c.namespaces() {
			errs = append(errs, c.removeKind(ctx, k, namespace))
		}
	}
	return errors.Join(errs...)
}

func (c *Client) removeKind(ctx context.Context, k fleet.Kind, namespace string) error {
	made, err := c.list(ctx, k.GroupVersion().WithResource(k.Resource), namespace,
		metav1.ListOptions{LabelSelector: fleet.LabelManagedBy + "=" + fleet.ManagedBy})
	if err != nil {
		return fmt.Errorf("listing the %s of fleets: %w", k.Resource, kubeclient.SanitizeError(err))
	}
	var errs []error
	for _, o := range made.Items {
		errs = append(errs, c.Delete(ctx, o.Object))
	}
	return errors.Join(errs...)
}

// namespaces returns the namespaces in which fleets run, or "" for all. The API server can list one namespace or all,
// but not several.
func (c *Client) namespaces() []string {
	if chosen := c.scope.FleetNamespaces(); len(chosen) > 0 {
		return chosen
	}
	return []string{metav1.NamespaceAll}
}

// list lists objects of fleets in a namespace.
func (c *Client) list(ctx context.Context, r schema.GroupVersionResource, namespace string, o metav1.ListOptions) (
	*unstructured.UnstructuredList, error) {
	list, err := c.client.Resource(r).Namespace(namespace).List(ctx, o)
	if c.namespaceGone(ctx, namespace, err) {
		return &unstructured.UnstructuredList{}, nil
	}
	return list, err
}

// namespaceGone reports whether a list was refused because its namespace does not exist: the Role was deleted with it.
// It is then certain that there are no objects.
func (c *Client) namespaceGone(ctx context.Context, namespace string, refused error) bool {
	if namespace == "" || !apierrors.IsForbidden(refused) {
		return false
	}
	_, err := c.metadata.Resource(namespaces).Get(ctx, namespace, metav1.GetOptions{})
	return apierrors.IsNotFound(err)
}

// checkIdentity returns an error if the cluster does not answer, or if it is not the cluster that answered first:
// Fleetgate would otherwise provision the wrong cluster, based on its view of the first one.
func (c *Client) checkIdentity(ctx context.Context) error {
	id, _, err := kubeclient.Identity(ctx, c.metadata)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.known == "" {
		c.known = id
	}
	if c.known != id {
		return kubeclient.WrongCluster(id, c.known)
	}
	return nil
}

// checkRevision reports that a view of a resource has expired if the cluster has an older revision than since, because
// it was restored from a backup. Revisions are ordered only within one resource, which may have an etcd of its own.
func (c *Client) checkRevision(ctx context.Context, r schema.GroupVersionResource, namespace, since string) error {
	if since == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	list, err := c.metadata.Resource(r).Namespace(namespace).List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return kubeclient.SanitizeError(err)
	}
	if kubeclient.IsOlder(list.ResourceVersion, since) {
		return apierrors.NewResourceExpired(kubeclient.ErrRestored.Error())
	}
	return nil
}

// note logs when a resource cannot be followed because a permission is missing or the budget is exhausted, and when
// that has ended. Nothing else reports this: the cluster's Source does not read most of what fleets consist of.
func (c *Client) note(resource string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	problem := ""
	switch {
	case errors.Is(err, kubeclient.ErrFull):
		problem = "too many objects, so nothing is provisioned until there are fewer or the limit is raised"
	case apierrors.IsForbidden(err):
		problem = "may not read a resource, so nothing is provisioned: grant Fleetgate's service account the " +
			"permissions in deploy/fleets-rbac.yaml"
	}
	switch {
	case problem != "" && !c.blocked[resource]:
		c.blocked[resource] = true
		c.log.Warn(problem, "resource", resource, "err", err)
	case err == nil && c.blocked[resource]:
		delete(c.blocked, resource)
		c.log.Info("works again", "resource", resource)
	}
}
