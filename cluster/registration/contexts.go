package registration

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// Contexts finds member clusters in a user's kubeconfig, by the UID of their kube-system namespace. It connects to each
// context at most once.
type Contexts struct {
	Kubeconfig   string // path of the kubeconfig; empty means kubectl's default
	openedByName map[string]openedContext
}

type openedContext struct {
	person *Person
	uid    string
	err    error
}

// ContextNames returns the sorted context names of a kubeconfig, or nil if the file cannot be read.
func ContextNames(kubeconfig string) []string {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = kubeconfig
	file, err := rules.Load()
	if err != nil {
		return nil
	}
	return slices.Sorted(maps.Keys(file.Contexts))
}

// CurrentContext returns the current context of kubectl's default kubeconfig, or "" if there is none.
func CurrentContext() string {
	file, err := clientcmd.NewDefaultClientConfigLoadingRules().Load()
	if err != nil {
		return ""
	}
	return file.CurrentContext
}

// identifyTimeout limits the attempt to reach one context, because kubeconfigs often list clusters that no longer
// exist.
const identifyTimeout = 15 * time.Second

// Named returns a Person, a client with the user's credentials, for the named context. It returns an error unless the
// context's cluster has the given UID.
func (c *Contexts) Named(ctx context.Context, name, uid string) (*Person, error) {
	found, ok := c.openedByName[name]
	if !ok {
		found = c.identify(ctx, name)
		if c.openedByName == nil {
			c.openedByName = map[string]openedContext{}
		}
		c.openedByName[name] = found
	}
	if found.err == nil && found.uid != uid {
		return nil, fmt.Errorf("context %s leads to another cluster", name)
	}
	return found.person, found.err
}

func (c *Contexts) identify(ctx context.Context, name string) openedContext {
	p, err := Open(c.Kubeconfig, name)
	if err != nil {
		return openedContext{err: err}
	}
	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	uid, err := kubeclient.Identify(ctx, p.config)
	if err != nil {
		return openedContext{err: fmt.Errorf("context %s: %w", name, err)}
	}
	return openedContext{person: p, uid: string(uid)}
}

// Find returns a client (Person) for the first kubeconfig context whose cluster has the given UID. It first tries the
// contexts that match the cluster's name or server address (see ContextsOf), so it rarely connects to other clusters.
func (c *Contexts) Find(ctx context.Context, cluster, server, uid string) (*Person, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = c.Kubeconfig
	file, err := rules.Load()
	if err != nil {
		return nil, fmt.Errorf("reading your kubeconfig: %w", err)
	}
	likely := ContextsOf(c.Kubeconfig, cluster, server)
	why := errors.New("no context of your kubeconfig leads to it")
	for i, name := range slices.Concat(likely, slices.Sorted(maps.Keys(file.Contexts))) {
		p, err := c.Named(ctx, name, uid)
		if err == nil {
			return p, nil
		}
		if i < len(likely) {
			why = err
		}
	}
	return nil, why
}
