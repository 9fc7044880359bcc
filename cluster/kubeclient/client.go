// Package kubeclient connects to the API servers of member clusters. They belong to others, so a broken or hostile one
// must harm only its own cluster. It must not be able to use a replica to read what only the replica can reach, such as
// the metadata service of its node. Nor may it fill the replica's memory, or choose what the replica writes to statuses
// and logs.
//
// Every client in a replica is built from a rest.Config that Prepare returns.
package kubeclient

import (
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/fleetgate/fleetgate/cluster/scope"
)

// Cluster describes a member cluster, and how to reach it.
type Cluster struct {
	Name    string       // of the member cluster
	Connect *rest.Config // from File or Inside
	Replica string       // our name, for the cluster's audit log
	Logger  *slog.Logger // nil = slog.Default()
	UID     types.UID    // of its kube-system namespace, "" = that of the cluster that answers first
	Scope   scope.Scope  // what may be read and written there
	// MaxObjects and MaxBytes limit what is kept of the cluster, 0 = DefaultObjects and DefaultBytes.
	MaxObjects, MaxBytes int
}

// Log returns the logger for messages about the cluster.
func (c Cluster) Log() *slog.Logger {
	log := c.Logger
	if log == nil {
		log = slog.Default()
	}
	return log.With("cluster", c.Name)
}

// Prepare returns a copy of a configuration with the settings of this package. The client's own rate limit is off,
// because API Priority and Fairness on the server is in a better position to throttle requests. replica is our name in
// the cluster's audit log.
func Prepare(in *rest.Config, replica string) *rest.Config { return prepare(in, userAgent(replica)) }

func prepare(in *rest.Config, userAgent string) *rest.Config {
	c := rest.CopyConfig(in)
	c.QPS = -1
	c.WarningHandlerWithContext = rest.NoWarnings{} // warnings are meant for interactive users
	c.UserAgent = userAgent
	if c.Transport == nil {
		c.Wrap(dialOnce) // It is innermost, so that a write that waits at the fence holds up no other request.
	}
	c.Wrap(func(next http.RoundTripper) http.RoundTripper { return fenced{next} })
	if c.Transport != nil { // connection sets the rest itself
		return c
	}
	c.Proxy = func(*http.Request) (*url.URL, error) { return nil, nil }
	c.Dial = dialer(in).DialContext
	reading := new(atomic.Int64)
	c.Wrap(func(next http.RoundTripper) http.RoundTripper { return guard{next, maxResponse, reading} })
	return c
}

// RequestTimeout is the timeout of requests other than watches and the lists of reflectors.
const RequestTimeout = 10 * time.Second

func userAgent(replica string) string {
	if replica == "" {
		replica, _ = os.Hostname()
	}
	return "fleetgate/" + replica
}

// FinalizerPatch returns the patch that adds a finalizer to an object, or removes it.
func FinalizerPatch(o metav1.Object, finalizer string, present bool) map[string]any {
	finalizers := slices.DeleteFunc(slices.Clone(o.GetFinalizers()), func(f string) bool { return f == finalizer })
	if present {
		finalizers = append(finalizers, finalizer)
	}
	if finalizers == nil {
		finalizers = []string{}
	}
	return map[string]any{"metadata": map[string]any{"resourceVersion": o.GetResourceVersion(), "uid": o.GetUID(),
		"finalizers": finalizers}}
}
