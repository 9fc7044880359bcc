package xbackend

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cluster/workqueue"
)

// Cluster is the controller's interface to a member cluster.
type Cluster interface {
	// FollowHeadless maintains a view of the Services that this package created until ctx ends. It returns when the
	// view is complete. Afterwards it calls changed for each XBackend whose Services changed.
	FollowHeadless(ctx context.Context, changed func(namespace, xbackend string)) (Services, error)
}

// Services are the Services of a cluster that this package created.
type Services interface {
	// Of returns the Services of an XBackend, including those of deleted XBackends of the same name.
	Of(namespace, xbackend string) []*corev1.Service
	// Create creates a Service. Of includes it as soon as Create returns.
	Create(ctx context.Context, s *corev1.Service) error
	// Change updates labels, selector and ports.
	Change(ctx context.Context, s *corev1.Service) error
	Delete(ctx context.Context, s *corev1.Service) error
}

// Config configures a Controller for one member cluster.
type Config struct {
	Cluster Cluster
	// Wanted returns the selection of an XBackend, or nil if it selects no pods. known is false if the selection cannot
	// be determined or is not needed: then the existing Services are kept.
	Wanted func(namespace, xbackend string) (s *Selection, known bool)
	// All returns the XBackends of the cluster.
	All func() [][2]string
	// Tell reports why the pods of a selection cannot be found, or "" when the problem is resolved.
	Tell func(s Selection, problem string)
	Log  *slog.Logger
}

// Controller reconciles the Services of one member cluster. It only runs on that cluster's writer.
type Controller struct {
	Config
	*workqueue.Queue
}

// NewController returns a controller that is idle until Run.
func NewController(c Config) *Controller { return &Controller{c, workqueue.NewQueue()} }

// Run reconciles the Services until ctx ends.
func (k *Controller) Run(ctx context.Context) error {
	services, err := k.Cluster.FollowHeadless(ctx, k.Add)
	if err != nil {
		return fmt.Errorf("watching the Services of XBackends: %w", err)
	}
	for _, x := range k.All() {
		k.Add(x[0], x[1])
	}
	k.Work(ctx, func(id workqueue.ID) { k.reconcile(ctx, services, id) })
	return nil
}

// reconcile reconciles the Service of one XBackend.
func (k *Controller) reconcile(ctx context.Context, services Services, id [2]string) {
	want, known := k.Wanted(id[0], id[1])
	if !known {
		k.Record(workqueue.Attempt{Of: id}, nil)
		return
	}
	err := k.execute(ctx, services, plan(want, services.Of(id[0], id[1])))
	if ctx.Err() != nil {
		return
	}
	news, problem := k.Record(workqueue.Attempt{Of: id}, err), ""
	if news && err != nil {
		problem = err.Error()
		k.Log.Warn("cannot find the pods of an XBackend, retrying", "namespace", id[0], "xbackend", id[1],
			"err", err)
	}
	if news && want != nil {
		k.Tell(*want, problem)
	}
}

func (k *Controller) execute(ctx context.Context, services Services, s steps) error {
	if s.create != nil {
		k.Log.Info("creating the Service of an XBackend", "namespace", s.create.Namespace, "xbackend",
			OwnerOf(s.create).Name)
		return services.Create(ctx, s.create)
	}
	if s.change != nil {
		k.Log.Info("updating the Service of an XBackend", "namespace", s.change.Namespace, "xbackend",
			OwnerOf(s.change).Name)
		if err := services.Change(ctx, s.change); err != nil {
			return fmt.Errorf("updating Service %s: %w", s.change.Name, err)
		}
	}
	var errs []error
	for _, old := range s.remove {
		k.Log.Info("removing a Service that no XBackend needs", "namespace", old.Namespace, "service", old.Name)
		if err := services.Delete(ctx, old); err != nil {
			errs = append(errs, fmt.Errorf("removing Service %s: %w", old.Name, err))
		}
	}
	return errors.Join(errs...)
}
