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

// Contexts finds member clusters in a person's kubeconfig, by the UID of their kube-system namespace. It connects to
// each context at most once.
type Contexts struct {
	Kubeconfig string // "" = the one that kubectl uses
	opened     map[string]identified
}

type identified struct {
	person *Person
	uid    string
	err    error
}

// ContextNames returns the contexts of a kubeconfig, and none if it cannot be read.
func ContextNames(kubeconfig string) []string {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = kubeconfig
	file, err := rules.Load()
	if err != nil {
		return nil
	}
	return slices.Sorted(maps.Keys(file.Contexts))
}

// CurrentContext returns the current context of the kubeconfig that kubectl uses, "" = none.
func CurrentContext() string {
	file, err := clientcmd.NewDefaultClientConfigLoadingRules().Load()
	if err != nil {
		return ""
	}
	return file.CurrentContext
}

// identifyTimeout bounds how long a context is tried: kubeconfigs tend to keep clusters that are gone.
const identifyTimeout = 15 * time.Second

// Named returns a Person for a context, or an error unless it leads to the cluster with this UID.
func (c *Contexts) Named(ctx context.Context, name, uid string) (*Person, error) {
	found, ok := c.opened[name]
	if !ok {
		found = c.identify(ctx, name)
		if c.opened == nil {
			c.opened = map[string]identified{}
		}
		c.opened[name] = found
	}
	if found.err == nil && found.uid != uid {
		return nil, fmt.Errorf("context %s leads to another cluster", name)
	}
	return found.person, found.err
}

func (c *Contexts) identify(ctx context.Context, name string) identified {
	p, err := Open(c.Kubeconfig, name)
	if err != nil {
		return identified{err: err}
	}
	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	uid, err := kubeclient.Identify(ctx, p.config)
	if err != nil {
		return identified{err: fmt.Errorf("context %s: %w", name, err)}
	}
	return identified{person: p, uid: string(uid)}
}

// Find returns a Person for the first context that leads to the cluster with this UID. It begins with those of
// ContextsOf, so that it seldom connects to other clusters.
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
