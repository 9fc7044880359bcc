package installation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Identity holds the keys and the Raft group ID of a lost installation. Proxies and edge replicas accept a new
// installation that has the same Identity. Replicas that find an Identity in their namespace generate no keys, and wait
// for a backup to be restored instead of bootstrapping a new Raft group.
type Identity struct {
	Secret string // name of the Secret with the keys
	Keys   map[string][]byte
	Marker string // name of the ConfigMap with the group's ID
	Group  string
}

// ErrOtherIdentity means that a namespace has different keys or belongs to a different group.
var ErrOtherIdentity = errors.New("the namespace has another installation")

// Home returns a client for the installation's namespace that uses the user's credentials.
func (p CLIUser) Home() (*Namespace, error) {
	_, client, err := p.connect()
	if err != nil {
		return nil, err
	}
	return &Namespace{client: client, namespace: p.Namespace}, nil
}

var errNoSecret = errors.New("the Secret does not exist")

// SecretData returns the content of a Secret that must exist.
func (n *Namespace) SecretData(ctx context.Context, name string) (map[string][]byte, error) {
	return n.Secret(ctx, name, func() (map[string][]byte, error) {
		return nil, fmt.Errorf("%s/%s: %w", n.namespace, name, errNoSecret)
	})
}

// CheckIdentity returns ErrOtherIdentity if the namespace has a group ID or keys that differ from id.
func (n *Namespace) CheckIdentity(ctx context.Context, id Identity) error {
	marker, err := n.client.Resource(configMaps).Namespace(n.namespace).Get(ctx, id.Marker, metav1.GetOptions{})
	if err == nil {
		value, _, _ := unstructured.NestedString(marker.Object, "data", markerKey)
		if group, _, _ := strings.Cut(value, "/"); group != id.Group {
			return fmt.Errorf("%w: ConfigMap %s/%s names group %q, not %q", ErrOtherIdentity, n.namespace, id.Marker,
				group, id.Group)
		}
	} else if !apierrors.IsNotFound(err) {
		return fmt.Errorf("reading ConfigMap %s/%s: %w", n.namespace, id.Marker, err)
	}
	keys, err := n.SecretData(ctx, id.Secret)
	if errors.Is(err, errNoSecret) {
		return nil
	}
	if err == nil && !maps.EqualFunc(keys, id.Keys, bytes.Equal) {
		return fmt.Errorf("%w: Secret %s/%s has other keys", ErrOtherIdentity, n.namespace, id.Secret)
	}
	return err
}

// CreateIdentity creates the namespace, the ConfigMap and the Secret of id if they are missing. It never changes an
// existing object.
func (n *Namespace) CreateIdentity(ctx context.Context, id Identity) error {
	if err := n.CheckIdentity(ctx, id); err != nil {
		return err
	}
	_, err := n.client.Resource(namespaces).Get(ctx, n.namespace, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		_, err = n.client.Resource(namespaces).Create(ctx, &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "v1", "kind": "Namespace", "metadata": map[string]any{"name": n.namespace},
		}}, metav1.CreateOptions{})
	}
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("creating namespace %s: %w", n.namespace, err)
	}
	// Create the ConfigMap with the Raft group's ID before the Secret. Replicas that found only the Secret would
	// bootstrap an empty group, and proxies would trust that group.
	if _, _, err := (Marker{Namespace: n, Name: id.Marker}).Create(ctx, id.Group); err != nil {
		return err
	}
	if _, err := n.Secret(ctx, id.Secret, func() (map[string][]byte, error) { return id.Keys, nil }); err != nil {
		return err
	}
	return n.CheckIdentity(ctx, id) // A replica may have created the objects first.
}
