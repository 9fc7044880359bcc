package registration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/scope"
)

// Person accesses a cluster on behalf of a person, with their own kubeconfig.
type Person struct {
	Context string
	config  *rest.Config
	client  dynamic.Interface
}

// Open returns a Person for a context of a kubeconfig, "" = the kubeconfig that kubectl uses. It does not connect to
// the cluster.
func Open(kubeconfig, context string) (*Person, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = kubeconfig
	c, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules,
		&clientcmd.ConfigOverrides{CurrentContext: context}).ClientConfig()
	if err == nil {
		err = rest.LoadTLSFiles(c)
	}
	if err != nil {
		return nil, fmt.Errorf("reading context %s of your kubeconfig: %w", context, err)
	}
	c.WarningHandlerWithContext = rest.NoWarnings{}
	c.QPS = -1 // a person's requests are sent one after the other
	client, err := dynamic.NewForConfig(c)
	if err != nil {
		return nil, fmt.Errorf("context %s of your kubeconfig: %w", context, err)
	}
	return &Person{Context: context, config: c, client: client}, nil
}

// ContextsOf returns the contexts of a kubeconfig that may be for a member cluster: the one with the same name, and
// those with the same server.
func ContextsOf(kubeconfig, cluster, server string) []string {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = kubeconfig
	file, err := rules.Load()
	if err != nil {
		return nil
	}
	var out []string
	for name, c := range file.Contexts {
		if to := file.Clusters[c.Cluster]; to != nil && (name == cluster || to.Server == server) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// Facts describe a cluster before it is registered.
type Facts struct {
	Server, Version string
	Certificate     string // of the API server, as in describeCertificate; "" = plain HTTP
	UID             string // of its kube-system namespace
	GatewayAPI      string // release and channel of its CRDs, "" = none
}

// Inspect reads the facts.
func (p *Person) Inspect(ctx context.Context) (f Facts, err error) {
	answer, err := probe(ctx, p.config)
	if err != nil {
		return f, fmt.Errorf("%s: %w", p.config.Host, err)
	}
	f.Server, f.Version = p.config.Host, answer.version
	if answer.certificate != nil {
		f.Certificate = describeCertificate(answer.certificate)
	}
	uid, err := kubeclient.Identify(ctx, p.config)
	if err != nil {
		return f, err
	}
	f.UID = string(uid)
	f.GatewayAPI, err = gatewayAPI(ctx, p.client)
	return f, err
}

// CheckNamespaces returns an error if a namespace of a scope does not exist, so that Apply would fail halfway.
func (p *Person) CheckNamespaces(ctx context.Context, of scope.Scope) error {
	namespaces := p.client.Resource(schema.GroupVersionResource{Version: "v1", Resource: "namespaces"})
	for _, name := range slices.Concat(of.Namespaces, of.FleetsIn) {
		if _, err := namespaces.Get(ctx, name, metav1.GetOptions{}); apierrors.IsNotFound(err) && name != Namespace {
			return fmt.Errorf("context %s has no namespace %s: create it, or leave it out; nothing was changed", p.Context,
				name)
		}
	}
	return nil
}

const (
	manager = "fleetgate-cluster-add"
	// addedBy marks the objects that Apply has created, and RemoveFrom may delete. Others belong to somebody else, perhaps
	// to an installation of Fleetgate.
	addedBy = "fleetgate.io/added-by"
)

func (p *Person) at(o *unstructured.Unstructured) dynamic.ResourceInterface {
	resource, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind())
	return p.client.Resource(resource).Namespace(o.GetNamespace())
}

// Apply applies Manifests. It returns the objects that it skipped because the cluster does not have their kinds;
// Fleetgate can do without them.
func (p *Person) Apply(ctx context.Context, of scope.Scope) (skipped []string, err error) {
	all, err := p.objects(ctx, of)
	if err != nil {
		return nil, err
	}
	for _, o := range all {
		err := p.apply(ctx, o)
		if apierrors.IsNotFound(err) && o.GetNamespace() == "" {
			skipped = append(skipped, o.GetKind()+" "+o.GetName())
			continue
		}
		if apierrors.IsForbidden(err) {
			return skipped, fmt.Errorf("%w; ask somebody who may apply them to run: fleetgate cluster add --print%s | "+
				"kubectl --context %s apply --server-side -f -", err, of.Flags(), p.Context)
		}
		if err != nil {
			return skipped, fmt.Errorf("applying %s %s: %w", o.GetKind(), o.GetName(), err)
		}
	}
	return skipped, nil
}

// Narrow removes the rights that an earlier Apply granted for a wider scope.
func (p *Person) Narrow(ctx context.Context, to scope.Scope) error {
	keep, err := p.objects(ctx, to)
	if err != nil {
		return err
	}
	ofEdge, err := edgeObjects()
	if err != nil {
		return err
	}
	return p.removeRights(ctx, append(keep, ofEdge...))
}

// rightsKinds are the resources whose objects depend on the scope.
var rightsKinds = []string{"clusterrolebindings", "rolebindings", "clusterroles", "roles"}

// removeRights deletes the roles and bindings that Apply created, except for those to keep.
func (p *Person) removeRights(ctx context.Context, keep []*unstructured.Unstructured) error {
	var errs []error
	for _, resource := range rightsKinds {
		made, err := p.client.Resource(rbacv1.SchemeGroupVersion.WithResource(resource)).List(ctx,
			metav1.ListOptions{LabelSelector: addedBy + "=" + manager})
		if err != nil {
			return fmt.Errorf("finding the rights that were granted earlier: %w", err)
		}
		for _, o := range made.Items {
			if !slices.ContainsFunc(keep, func(k *unstructured.Unstructured) bool {
				return k.GetKind() == o.GetKind() && k.GetNamespace() == o.GetNamespace() && k.GetName() == o.GetName()
			}) {
				errs = append(errs, p.remove(ctx, &o))
			}
		}
	}
	return errors.Join(errs...)
}

func (p *Person) apply(ctx context.Context, o *unstructured.Unstructured) error {
	old, err := p.at(o).Get(ctx, o.GetName(), metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	if err != nil {
		old = nil
	}
	_, err = p.patch(ctx, o, old)
	return err
}

// patch applies an object in place of old, which is nil if there is none, and returns the result.
func (p *Person) patch(ctx context.Context, o, old *unstructured.Unstructured, dryRun ...string) (
	*unstructured.Unstructured, error) {
	if old != nil && old.GetDeletionTimestamp() != nil {
		return nil, fmt.Errorf("%s %s is still being deleted: try again when it is gone", o.GetKind(), o.GetName())
	}
	if old == nil || old.GetLabels()[addedBy] != "" {
		labels := o.GetLabels()
		if labels == nil {
			labels = map[string]string{}
		}
		labels[addedBy] = manager
		o.SetLabels(labels)
	}
	raw, err := json.Marshal(o)
	if err != nil {
		return nil, err
	}
	return p.at(o).Patch(ctx, o.GetName(), types.ApplyPatchType, raw, metav1.PatchOptions{FieldManager: manager,
		Force: new(true), DryRun: dryRun})
}

// AwaitRights waits until the credentials of a kubeconfig have all rights, which takes a moment after Apply. It returns
// the rights that are still missing when ctx ends. It connects with the settings of the person's kubeconfig, and
// returns an error if the server there does not accept the credentials.
func (p *Person) AwaitRights(ctx context.Context, kubeconfig []byte, of scope.Scope) ([]Point, error) {
	fresh, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return nil, fmt.Errorf("the new kubeconfig: %w", err)
	}
	c := rest.AnonymousClientConfig(p.config)
	c.BearerToken, c.QPS = fresh.BearerToken, -1
	client, err := dynamic.NewForConfig(c)
	if err != nil {
		return nil, fmt.Errorf("the new kubeconfig: %w", err)
	}
	for last := []Point(nil); ; {
		missing := Failed(CheckRights(ctx, client, of))
		if len(missing) == 0 {
			return nil, nil
		}
		if ctx.Err() == nil || last == nil {
			last = missing
		}
		if _, err := allowed(context.WithoutCancel(ctx), client, anyRequest); apierrors.IsUnauthorized(err) ||
			err != nil && ctx.Err() != nil { // the API server lets every account review its own rights
			return nil, fmt.Errorf("%s does not accept the token of the service account (%w). If it is a proxy, such as "+
				"Rancher or Teleport, name the API server itself with --api-server https://HOST:6443", c.Host,
				kubeclient.SanitizeError(err))
		}
		if ctx.Err() != nil {
			return last, nil
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second / 2):
		}
	}
}

var anyRequest = authorizationv1.ResourceAttributes{Verb: "get", Resource: "namespaces"}

// RemoveFrom deletes what Apply created in the cluster with this UID, and its edge replicas, unless Fleetgate has been
// installed there since.
func (p *Person) RemoveFrom(ctx context.Context, uid string) error {
	found, err := kubeclient.Identify(ctx, p.config)
	if err != nil {
		return err
	}
	if string(found) != uid {
		return fmt.Errorf("context %s leads to another cluster", p.Context)
	}
	namespace, err := p.InstalledIn(ctx)
	if err == nil {
		_, err = p.client.Resource(statefulSets).Namespace(namespace).Get(ctx, account, metav1.GetOptions{})
	}
	if err == nil {
		return errors.New("Fleetgate itself runs in this cluster, so its rights were not removed")
	}
	if !apierrors.IsNotFound(err) {
		return fmt.Errorf("checking whether Fleetgate itself runs in this cluster, so nothing was removed: %w", err)
	}

	all, err := objects(scope.Scope{})
	if err != nil {
		return err
	}
	errs := []error{p.removeEdge(ctx), p.removeRights(ctx, nil)}
	for _, o := range slices.Backward(all) {
		if err := p.remove(ctx, o); err != nil && !apierrors.IsNotFound(err) {
			errs = append(errs, fmt.Errorf("deleting %s %s: %w", o.GetKind(), o.GetName(), err))
		}
	}
	return errors.Join(errs...)
}

func (p *Person) remove(ctx context.Context, o *unstructured.Unstructured) error {
	old, err := p.at(o).Get(ctx, o.GetName(), metav1.GetOptions{})
	if err != nil || old.GetLabels()[addedBy] == "" {
		return err
	}
	if o.GetKind() == "CustomResourceDefinition" { // deleting it would delete all its objects
		resource, group, _ := strings.Cut(o.GetName(), ".")
		used, err := p.client.Resource(schema.GroupVersionResource{Group: group, Version: "v1alpha1",
			Resource: resource}).List(ctx, metav1.ListOptions{Limit: 1})
		if err != nil || len(used.Items) > 0 {
			return err
		}
	}
	uid := old.GetUID()
	return p.at(o).Delete(ctx, o.GetName(), metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &uid}})
}
