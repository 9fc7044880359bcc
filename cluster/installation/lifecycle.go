package installation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// Lifecycle detects that the installation that this process belongs to is being deleted, from the objects of
// deploy/install.yaml that the process depends on.
//
// A GatewayClass in use is held: it has a finalizer that only Fleetgate removes, and its CRD is part of the install. So
// an install that is being deleted must release its classes before it disappears. But `kubectl delete -f` deletes the
// objects of the file without waiting in between, and the replicas would lose their rights before they notice it.
// Therefore, while a class is held, the objects that grant the necessary rights are held too (Hold): the service
// account and one ClusterRoleBinding have a finalizer. The ClusterRole of that binding is in no file: the leader
// creates it with the binding as its owner, so that the garbage collector removes it after the binding. A replica that
// notices that the install is being deleted (Stays), at the latest when it is stopped, releases first the classes and
// then these two objects (Release). If no class is held, these objects have no finalizers either.
//
// Those finalizers make the deletion wait for a replica, even if none runs. The chart avoids that: it tells Helm to
// keep the two objects, so they need no finalizers, and Release deletes the binding. Without Helm, the manual's
// uninstall removes them with the user's rights.
type Lifecycle struct {
	client    dynamic.Interface
	namespace string
	workload  string // name of our StatefulSet

	replicas atomic.Int64 // desired by our StatefulSet when last read, 0 = not read yet

	mu      sync.Mutex
	granted grantedRole // the last one that was created
}

// grantedRole is what the role of the binding depends on.
type grantedRole struct {
	owner types.UID // of the binding
	kept  bool      // see keptByHelm
}

// Names in deploy/release-rbac.yaml and deploy/namespace.yaml.
const (
	accountName      = "fleetgate"
	releaseName      = "fleetgate-release"
	holdName         = "fleetgate-hold"
	releaseFinalizer = "fleetgate.io/holds-gatewayclasses"
)

var (
	namespaces      = schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}
	pods            = schema.GroupVersionResource{Version: "v1", Resource: "pods"}
	serviceAccounts = schema.GroupVersionResource{Version: "v1", Resource: "serviceaccounts"}
	statefulSets    = schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "statefulsets"}
	releaseRoles    = schema.GroupVersionResource{Group: "rbac.authorization.k8s.io", Version: "v1",
		Resource: "clusterroles"}
	releaseBindings = schema.GroupVersionResource{Group: "rbac.authorization.k8s.io", Version: "v1",
		Resource: "clusterrolebindings"}
)

// Lifecycle returns the Lifecycle of the installation that a pod in this namespace belongs to.
func (n *Namespace) Lifecycle(pod string) *Lifecycle {
	workload := pod
	if at := strings.LastIndex(pod, "-"); at > 0 {
		workload = pod[:at]
	}
	return &Lifecycle{client: n.client, namespace: n.namespace, workload: workload}
}

func (l *Lifecycle) account() dynamic.ResourceInterface {
	return l.client.Resource(serviceAccounts).Namespace(l.namespace)
}

func (l *Lifecycle) binding() dynamic.ResourceInterface { return l.client.Resource(releaseBindings) }

// Stays reports whether this install is not being deleted: no object that it depends on is missing or being deleted,
// and its StatefulSet is not scaled to zero. An error means that this could not be determined.
func (l *Lifecycle) Stays(ctx context.Context) (bool, error) {
	_, _, stays, err := l.inspect(ctx)
	return stays, err
}

// ScaledAway reports whether the StatefulSet, as last read, is scaled too small to include a pod. Scaling to zero is a
// pause: no replica leaves the group.
func (l *Lifecycle) ScaledAway(pod string) bool {
	at := strings.LastIndexByte(pod, '-')
	if at < 0 || pod[:at] != l.workload {
		return false
	}
	ordinal, err := strconv.ParseInt(pod[at+1:], 10, 64)
	replicas := l.replicas.Load()
	return err == nil && replicas > 0 && ordinal >= replicas
}

// inspect does the work of Stays, and also returns the two objects that can be held.
func (l *Lifecycle) inspect(ctx context.Context) (account, binding *unstructured.Unstructured, stays bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	stays = true
	for _, o := range []struct {
		client dynamic.ResourceInterface
		name   string
		into   **unstructured.Unstructured
	}{
		{l.client.Resource(namespaces), l.namespace, nil},
		{l.client.Resource(statefulSets).Namespace(l.namespace), l.workload, nil},
		{l.account(), accountName, &account},
		{l.binding(), releaseName, &binding},
	} {
		got, err := o.client.Get(ctx, o.name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			stays = false
			continue
		}
		if err != nil {
			return nil, nil, false, fmt.Errorf("checking whether the install in namespace %s is being deleted: %s: %w",
				l.namespace, o.name, err)
		}
		replicas, scaled, _ := unstructured.NestedInt64(got.Object, "spec", "replicas")
		stays = stays && got.GetDeletionTimestamp() == nil && !(scaled && replicas == 0)
		if scaled {
			l.replicas.Store(replicas)
		}
		if o.into != nil {
			*o.into = got
		}
	}
	return account, binding, stays, nil
}

// Hold adds finalizers to the objects that grant our rights, so that the rights last until Release. It returns false,
// and changes nothing, if the install is already being deleted.
func (l *Lifecycle) Hold(ctx context.Context) (bool, error) { return l.Keep(ctx, true) }

// Keep does the same as Hold if holding is true, which means that a class is held, and otherwise the same as Release.
// It returns false, and changes nothing, if the install is being deleted.
func (l *Lifecycle) Keep(ctx context.Context, holding bool) (stays bool, err error) {
	account, binding, stays, err := l.inspect(ctx)
	if err != nil || !stays {
		return false, err
	}
	if keptByHelm(binding) {
		return true, l.prepareKept(ctx, account, binding)
	}
	if !holding {
		return true, l.release(ctx, account, binding)
	}
	if err := l.grantOnce(ctx, grantedRole{owner: binding.GetUID()}); err != nil {
		return false, err
	}
	for _, o := range []struct {
		client dynamic.ResourceInterface
		object *unstructured.Unstructured
	}{{l.binding(), binding}, {l.account(), account}} {
		if err := setHeld(ctx, o.client, o.object, true); err != nil {
			return false, err
		}
	}
	return true, nil
}

// Prepare does the part of Keep that does not depend on whether a class is held.
func (l *Lifecycle) Prepare(ctx context.Context) (stays bool, err error) {
	account, binding, stays, err := l.inspect(ctx)
	if err != nil || !stays || !keptByHelm(binding) {
		return stays, err
	}
	return true, l.prepareKept(ctx, account, binding)
}

// prepareKept grants the rights for an uninstall with Helm. An earlier release may have added finalizers.
func (l *Lifecycle) prepareKept(ctx context.Context, account, binding *unstructured.Unstructured) error {
	return errors.Join(l.release(ctx, account, binding), l.grantOnce(ctx, grantedRole{binding.GetUID(), true}))
}

func (l *Lifecycle) grantOnce(ctx context.Context, role grantedRole) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.granted == role {
		return nil
	}
	err := l.grant(ctx, role)
	if err == nil {
		l.granted = role
	}
	return err
}

// grant creates the role that the binding refers to, with the binding as its owner.
func (l *Lifecycle) grant(ctx context.Context, role grantedRole) error {
	raw, err := json.Marshal(map[string]any{
		"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "rules": l.releaseRules(role.kept),
		"metadata": map[string]any{"name": releaseName, "ownerReferences": []any{map[string]any{
			"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding", "name": releaseName,
			"uid": role.owner}}},
	})
	if err != nil {
		return fmt.Errorf("ClusterRole %s: %w", releaseName, err)
	}
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	if _, err := l.client.Resource(releaseRoles).Patch(ctx, releaseName, types.ApplyPatchType, raw,
		metav1.PatchOptions{FieldManager: fleet.ManagedBy, Force: new(true)}); err != nil {
		return fmt.Errorf(
			"creating ClusterRole %s, which is needed to uninstall: %w; apply deploy/install.yaml of this version",
			releaseName, err)
	}
	return nil
}

// rule is a rule of a ClusterRole.
type rule struct {
	APIGroups     []string `json:"apiGroups"`
	Resources     []string `json:"resources"`
	ResourceNames []string `json:"resourceNames,omitempty"`
	Verbs         []string `json:"verbs"`
}

// releaseRules returns the rights that a release needs: to see that the install is being deleted, and to remove our
// finalizers. If Helm keeps the binding, they include the rights to delete it.
func (l *Lifecycle) releaseRules(kept bool) []rule {
	rules := []rule{
		{[]string{gatewayv1.GroupName}, []string{"gatewayclasses"}, nil, []string{"list", "patch"}},
		{[]string{releaseBindings.Group}, []string{releaseBindings.Resource}, []string{releaseName},
			[]string{"get", "patch"}},
		{[]string{""}, []string{serviceAccounts.Resource}, []string{accountName}, []string{"get", "patch"}},
		{[]string{""}, []string{namespaces.Resource}, []string{l.namespace}, []string{"get"}},
		{[]string{statefulSets.Group}, []string{statefulSets.Resource}, []string{l.workload}, []string{"get"}},
	}
	if kept {
		group, bindings := []string{releaseBindings.Group}, []string{releaseBindings.Resource}
		rules = append(rules, rule{group, bindings, []string{holdName}, []string{"get"}},
			rule{group, bindings, []string{releaseName}, []string{"delete"}})
	}
	return rules
}

// Release removes the finalizers that Hold added, and deletes the binding if an uninstall has left it behind. Call it
// only when no class is held any more, because our rights may end with it.
func (l *Lifecycle) Release(ctx context.Context) error {
	account, binding, _, err := l.inspect(ctx)
	if err != nil {
		return err
	}
	if err := l.release(ctx, account, binding); err != nil || !keptByHelm(binding) {
		return err
	}
	return l.revokeIfUninstalled(ctx, binding)
}

// release removes the finalizers of the account and then of the binding. Once a deleted account is gone, the API server
// accepts its token only from a cache, for a few seconds at most. So the second request must not need a retry: it
// cannot conflict, and neither the cancellation of ctx nor the leader's fence in ctx stops the two requests.
func (l *Lifecycle) release(ctx context.Context, account, binding *unstructured.Unstructured) error {
	if account != nil && account.GetDeletionTimestamp() != nil {
		both, cancel := context.WithTimeout(context.Background(), kubeclient.RequestTimeout)
		defer cancel()
		ctx = both
	}
	if err := setHeld(ctx, l.account(), account, false); err != nil { // first, while the binding still allows it
		return err
	}
	return setHeld(ctx, l.binding(), binding, false)
}

// An object that gets our finalizer also gets this annotation, for users whose kubectl delete does not end.
const (
	hintAnnotation = "fleetgate.io/if-deletion-hangs"
	hint           = "Only a running replica removes the finalizers of Fleetgate. If none runs, fleetgate check " +
		"prints the kubectl commands that remove them."
)

// setHeld adds our finalizer to an object, or removes it. It ignores a nil object, which does not exist. The hint
// stays: the API server checks a binding against its role unless only the finalizers change, and the role may be gone.
func setHeld(ctx context.Context, client dynamic.ResourceInterface, o *unstructured.Unstructured, held bool) error {
	if o == nil || slices.Contains(o.GetFinalizers(), releaseFinalizer) == held {
		return nil
	}
	patch := map[string]any{"metadata": map[string]any{"uid": o.GetUID(),
		"$deleteFromPrimitiveList/finalizers": []string{releaseFinalizer}}}
	if held {
		patch = kubeclient.FinalizerPatch(o, releaseFinalizer, true)
		if err := unstructured.SetNestedField(patch, hint, "metadata", "annotations", hintAnnotation); err != nil {
			return fmt.Errorf("%s %s: %w", o.GetKind(), o.GetName(), err)
		}
	}
	raw, err := json.Marshal(patch)
	if err != nil {
		return fmt.Errorf("%s %s: %w", o.GetKind(), o.GetName(), err)
	}
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	if _, err = client.Patch(ctx, o.GetName(), types.StrategicMergePatchType, raw,
		metav1.PatchOptions{FieldManager: fleet.ManagedBy}); err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("changing the finalizers of %s %s: %w", o.GetKind(), o.GetName(), err)
	}
	return nil
}
