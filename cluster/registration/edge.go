package registration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/deploy"
)

// Edge contains the settings of a member cluster's edge replicas.
type Edge struct {
	Cluster   string
	Audience  string // of the tokens by which they authenticate
	Image     string
	Group     string // host:port at which the replicas of the group issue certificates
	Authority []byte // PEM: the authority that signs the certificates of these replicas
	// HasViewRole means that the ClusterRole fleetgate-view belongs to a replica of the group in the cluster.
	HasViewRole bool
}

// Manifests returns the edge replicas and what they need, as one file for kubectl.
func (e Edge) Manifests() (string, error) {
	var pairs []string
	for name, value := range map[string]string{"member": "name=" + e.Cluster + ",in-cluster", "audience": e.Audience,
		"image": e.Image, "group": e.Group, "authority": string(e.Authority)} {
		quoted, err := json.Marshal(value) // which is YAML too
		if err != nil {
			return "", fmt.Errorf("the manifests of edge replicas: %w", err)
		}
		pairs = append(pairs, "{{"+name+"}}", string(quoted))
	}
	out := strings.NewReplacer(append(pairs, "{{cluster}}", e.Cluster)...).Replace(deploy.Edge)
	if e.HasViewRole {
		return out, nil
	}
	role, err := viewRole()
	return out + "---\n" + role + "\n", err
}

// viewRole returns the manifest of the ClusterRole that allows reading the status and the metrics of replicas.
func viewRole() (string, error) {
	access, err := fill("access.yaml", nil)
	for d := range strings.SplitSeq(access, "\n---\n") {
		if _, role, _ := strings.Cut(d, "apiVersion: "); strings.Contains(role, "ClusterRole\nmetadata:\n  name: "+
			"fleetgate-view\n") {
			return "apiVersion: " + role, nil
		}
	}
	return "", errors.Join(errors.New("built-in manifests: there is no ClusterRole fleetgate-view"), err)
}

// Names of objects in deploy/edge/edge.yaml, and of the Secret that the first edge replica creates.
const edgeSet, edgeKeys = "fleetgate-edge", "fleetgate-edge-keys"

// EdgeReplicas returns the address at which the Envoys of a cluster reach its existing edge replicas, and the authority
// that signs the certificates of these, in PEM. xds is "" if there are none, or if the person may not read them.
func (p *Person) EdgeReplicas(ctx context.Context) (xds string, authority []byte, err error) {
	var set appsv1.StatefulSet
	var keys corev1.Secret
	err = p.read(ctx, appsv1.SchemeGroupVersion.WithResource("statefulsets"), edgeSet, &set)
	if err == nil {
		err = p.read(ctx, secrets, edgeKeys, &keys)
	}
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		return "", nil, nil
	}
	if err != nil {
		return "", nil, fmt.Errorf("reading the edge replicas of the cluster: %w", err)
	}
	for _, c := range set.Spec.Template.Spec.Containers {
		for _, e := range c.Env {
			if e.Name == "FLEETGATE_FLEET_XDS" {
				xds = e.Value
			}
		}
	}
	return xds, keys.Data["proxies-ca.crt"], nil
}

// read reads an object in Namespace.
func (p *Person) read(ctx context.Context, kind schema.GroupVersionResource, name string, into any) error {
	o, err := p.client.Resource(kind).Namespace(Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	return runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, into)
}

// ApplyEdge applies the manifests of edge replicas.
func (p *Person) ApplyEdge(ctx context.Context, manifests string) error {
	all, err := parseEdge(manifests)
	if err != nil {
		return err
	}
	for _, o := range all {
		if err := p.apply(ctx, o); err != nil {
			return fmt.Errorf("applying %s %s: %w", o.GetKind(), o.GetName(), err)
		}
	}
	return nil
}

// InstallEdge applies the manifests of edge replicas, in place of any that exist, and waits until connected reports
// true. If that fails or takes longer than limit, it deletes them again, and the error says why.
func (p *Person) InstallEdge(ctx context.Context, manifests, storageClass string, limit time.Duration,
	connected func(context.Context) bool) error {
	if storage := p.checkStorage(ctx, storageClass); !storage.OK {
		return errors.New(storage.Detail)
	}
	// A StatefulSet's volume claim templates are immutable, and a new StatefulSet would reuse the old volumes.
	if err := p.discardEdge(ctx); err != nil {
		return err
	}
	err := wait.PollUntilContextTimeout(ctx, time.Second/2, limit, true, func(ctx context.Context) (bool, error) {
		left, err := p.client.Resource(claims).Namespace(Namespace).List(ctx, ofEdge)
		return err == nil && len(left.Items) == 0, err
	})
	if err != nil {
		return fmt.Errorf("waiting until the volumes of earlier edge replicas are deleted: %w", err)
	}
	err = p.ApplyEdge(ctx, manifests)
	if err == nil && wait.PollUntilContextTimeout(ctx, time.Second/2, limit, false,
		func(ctx context.Context) (bool, error) { return connected(ctx), nil }) != nil {
		err = fmt.Errorf("none has connected within %v: %s", limit, p.edgeTrouble(ctx))
	}
	if err != nil {
		return errors.Join(err, p.discardEdge(ctx))
	}
	return nil
}

var (
	claims = corev1.SchemeGroupVersion.WithResource("persistentvolumeclaims")
	ofEdge = metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=" + edgeSet}
)

// edgeTrouble returns what Kubernetes reports about the first edge replica.
func (p *Person) edgeTrouble(ctx context.Context) string {
	var pod corev1.Pod
	if err := p.read(ctx, corev1.SchemeGroupVersion.WithResource("pods"), edgeSet+"-0", &pod); err != nil {
		return fmt.Sprintf("%v: see the events of namespace %s", kubeclient.SanitizeError(err), Namespace)
	}
	for _, c := range pod.Status.ContainerStatuses {
		if w := c.State.Waiting; w != nil {
			return kubeclient.SanitizeText(strings.TrimSuffix(w.Reason+": "+w.Message, ": "))
		}
	}
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			return kubeclient.SanitizeText(c.Reason + ": " + c.Message)
		}
	}
	return "their pods are " + string(pod.Status.Phase)
}

// discardEdge deletes the pods and volumes of edge replicas. It also deletes their other objects if ApplyEdge created
// them.
func (p *Person) discardEdge(ctx context.Context) error {
	all, err := edgeObjects()
	if err != nil {
		return err
	}
	for _, o := range all {
		if o.GetKind() == "StatefulSet" {
			err = p.at(o).Delete(ctx, o.GetName(), metav1.DeleteOptions{})
		} else {
			err = p.remove(ctx, o)
		}
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("deleting %s: %w", describeObject(o), kubeclient.SanitizeError(err))
		}
	}
	return p.removeEdgeVolumes(ctx)
}

// edgeObjects returns the objects of edge replicas, without their settings.
func edgeObjects() ([]*unstructured.Unstructured, error) {
	manifests, err := Edge{}.Manifests()
	if err != nil {
		return nil, err
	}
	return parseEdge(manifests)
}

func parseEdge(manifests string) ([]*unstructured.Unstructured, error) {
	all, err := parse(strings.Split(manifests, "\n---\n"))
	if err != nil {
		return nil, fmt.Errorf("the manifests of edge replicas: %w", err)
	}
	return all, nil
}

// removeEdge deletes the edge replicas, with their keys and volumes.
func (p *Person) removeEdge(ctx context.Context) error {
	all, err := edgeObjects()
	if err != nil {
		return err
	}
	keys := &unstructured.Unstructured{}
	keys.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Secret"))
	keys.SetNamespace(Namespace)
	keys.SetName(edgeKeys)
	var errs []error
	for _, o := range append(all, keys) {
		err := p.at(o).Delete(ctx, o.GetName(), metav1.DeleteOptions{})
		if err != nil && !apierrors.IsNotFound(err) {
			errs = append(errs, fmt.Errorf("deleting %s %s: %w", o.GetKind(), o.GetName(), err))
		}
	}
	return errors.Join(append(errs, p.removeEdgeVolumes(ctx))...)
}

func (p *Person) removeEdgeVolumes(ctx context.Context) error {
	err := p.client.Resource(claims).Namespace(Namespace).DeleteCollection(ctx, metav1.DeleteOptions{}, ofEdge)
	if err != nil {
		return fmt.Errorf("deleting the volumes of edge replicas: %w", err)
	}
	return nil
}
