package provision

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

func TestNoRequestFollowsARedirect(t *testing.T) {
	apiserver.CheckRedirects(t, func(to *rest.Config) map[string]func(context.Context) error {
		c, err := New(kubeclient.Cluster{Name: "tenant", Connect: to})
		if err != nil {
			t.Fatal(err)
		}
		service := fleet.Object{"apiVersion": "v1", "kind": "Service", "metadata": map[string]any{"namespace": "n",
			"name": "g"}}
		return map[string]func(context.Context) error{
			"apply":    func(ctx context.Context) error { return c.Apply(ctx, service, false) },
			"create":   func(ctx context.Context) error { return c.Apply(ctx, service, true) },
			"delete":   func(ctx context.Context) error { return c.Delete(ctx, service) },
			"identity": func(ctx context.Context) error { return c.checkIdentity(ctx) },
			"review":   func(ctx context.Context) error { _, err := c.Review(ctx, "token"); return err },
			"create a Service": func(ctx context.Context) error {
				return (&selections{views: fleets{{}}, client: c.client.Resource(services)}).Create(ctx,
					&corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "n", Name: "x"}})
			},
		}
	})
}
