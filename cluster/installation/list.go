package installation

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// listPageSize is the number of objects that List requests at once.
const listPageSize = 500

// List returns the objects of a resource in all namespaces of the user's cluster.
func (p CLIUser) List(ctx context.Context, what schema.GroupVersionResource) ([]unstructured.Unstructured, error) {
	_, client, err := p.connect()
	if err != nil {
		return nil, err
	}
	var all []unstructured.Unstructured
	for options := (metav1.ListOptions{Limit: listPageSize}); ; {
		pageCtx, cancel := context.WithTimeout(ctx, 6*kubeclient.RequestTimeout)
		page, err := client.Resource(what).List(pageCtx, options)
		cancel()
		if err != nil {
			return nil, fmt.Errorf("listing %s: %w", what.GroupResource(), err)
		}
		all = append(all, page.Items...)
		options.Continue = page.GetContinue()
		if options.Continue == "" {
			return all, nil
		}
	}
}
