package kubeclient

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/client-go/metadata"
)

// Identity returns the UID of a cluster's kube-system namespace, which distinguishes the cluster from every other, and
// the cluster's current resourceVersion.
func Identity(ctx context.Context, client metadata.Interface) (id types.UID, revision string, err error) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	list, err := client.Resource(corev1.SchemeGroupVersion.WithResource("namespaces")).List(ctx, onlyNamespaceSystem)
	if err == nil && len(list.Items) == 0 {
		err = errors.New("not found")
	}
	if err != nil {
		return "", "", fmt.Errorf("reading namespace %s: %w", metav1.NamespaceSystem, SanitizeError(err))
	}
	return list.Items[0].UID, list.ResourceVersion, nil
}

// onlyNamespaceSystem selects the kube-system namespace. It is for lists because a list, unlike an object, carries the
// cluster's current resourceVersion.
var onlyNamespaceSystem = metav1.ListOptions{FieldSelector: "metadata.name=" + metav1.NamespaceSystem}

// IsOlder reports whether revision precedes before, that is, whether the cluster has gone back to an earlier state.
func IsOlder(revision, before string) bool {
	order, err := resourceversion.CompareResourceVersion(revision, before)
	return err == nil && order < 0
}

// WrongCluster returns the error for a cluster that answers at the address of a known one.
func WrongCluster(id, known types.UID) error {
	return fmt.Errorf("another cluster answers at this address: namespace kube-system has UID %s, not %s. If the "+
		"cluster was recreated, remove it (fleetgate cluster remove) and register it again. If it is the home "+
		"cluster or from --cluster, run fleetgate cluster resume NAME --uid %[1]s instead", id, known)
}

// ErrRestored means that a cluster has gone back to an earlier state, which is older than what was read from it before.
var ErrRestored = errors.New("the cluster has gone back to an earlier state: its etcd was restored from a backup")
