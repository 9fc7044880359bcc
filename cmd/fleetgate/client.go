package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/user"
	"strings"
	"unicode"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/cmd/dev"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
)

// replicaClient contains what every command needs to query a replica.
type replicaClient struct {
	terminal
	server            string
	person            installation.CLIUser
	findsNamespace    bool // --system-namespace was not given
	prefersCluster    bool // as for kubectl fleetgate, the current context is the default
	dryRun            bool // see withDryRun
	tokenFile, caFile string
	group             client.Client
	noticed           map[string]bool
}

// defaultAdmin is the default address of a replica's admin port.
const defaultAdmin = "127.0.0.1:9901"

// client returns the client that the flags describe. It determines the addresses anew each time, since `fleetgate dev`
// may have started in the meantime.
func (a *replicaClient) client() *client.Client {
	a.group.Servers = a.servers()
	if a.remote() {
		a.group.Authenticate = a.authenticate
	}
	if a.forwards() {
		a.group.Retries = 2 // one for each other replica
	}
	return &a.group
}

// login returns the name of who runs the command, "" = unknown.
func (t terminal) login() string {
	if name := t.getenv("USER"); name != "" {
		return name
	}
	if who, err := user.Current(); err == nil {
		return who.Username
	}
	return ""
}

// servers returns the admin addresses to try, in order.
func (a *replicaClient) servers() []string {
	given := strings.FieldsFunc(a.server, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
	if len(given) > 0 {
		return given
	}
	if a.remote() {
		return []string{defaultAdmin}
	}
	if local := dev.AdminAddresses(dev.DefaultState); len(local) > 0 {
		return local
	}
	return []string{defaultAdmin}
}

// remote reports whether the replicas run in a cluster, where they authenticate clients. As a plugin of kubectl,
// fleetgate assumes so unless it knows of other replicas. Otherwise the current context is the last resort.
func (a *replicaClient) remote() bool {
	if a.person != (installation.CLIUser{Namespace: a.person.Namespace}) || a.tokenFile != "" {
		return true
	}
	if a.server != "" || len(dev.AdminAddresses(dev.DefaultState)) > 0 {
		return false
	}
	return a.plugin || a.prefersCluster || a.fallsBack()
}

// hasKubeconfig reports whether the user's kubeconfig leads to the cluster of the replicas.
func (a *replicaClient) hasKubeconfig() bool {
	return a.person.Context != "" || a.person.Kubeconfig != "" || a.forwards()
}

// forwards reports whether the replicas are reached through the API server of their cluster.
func (a *replicaClient) forwards() bool { return a.remote() && a.server == "" && a.tokenFile == "" }

// authenticate returns a transport that sends the user's token, but only to replicas whose certificate was verified.
func (a *replicaClient) authenticate(ctx context.Context) (http.RoundTripper, error) {
	connect := func(ctx context.Context) (http.RoundTripper, error) {
		return a.locate(ctx).Transport(ctx, a.forwards())
	}
	if a.tokenFile != "" {
		connect = func(context.Context) (http.RoundTripper, error) {
			if warning := problems.OfPEMFile(a.caFile); warning != "" {
				_, _ = fmt.Fprintln(a.err, warning)
			}
			return installation.TokenTransport(a.tokenFile, a.caFile)
		}
	}
	transport, err := connect(ctx)
	if err != nil && !errors.Is(err, installation.ErrNotFound) {
		err = usageError{err}
	}
	return transport, err
}

// view queries the group.
func (a *replicaClient) view(ctx context.Context, q api.Query) (api.View, error) {
	v, err := a.client().View(ctx, q)
	return v, a.explain(err)
}

// explain adds a hint to an error if no replica was reached.
func (a *replicaClient) explain(err error) error {
	var usage usageError
	switch {
	case errors.As(err, &usage): // the flags or the kubeconfig are wrong, so no replica was tried
		return usage
	case errors.Is(err, installation.ErrNoAnswer):
		return fmt.Errorf("%w; if this is the home cluster, run the command in a replica's container, from its node: "+
			"see \"Without the API server\" in security.md", err)
	case errors.Is(err, installation.ErrNotFound) && apierrors.IsNotFound(err):
		return fmt.Errorf("%w; for a member cluster, use the --context of the cluster where Fleetgate is installed", err)
	case !errors.Is(err, client.ErrNotReached):
		return err
	}
	return fmt.Errorf("%w; %s", err, a.howToReach())
}

// howToReach returns a hint for users who reached no replica.
func (a *replicaClient) howToReach() string {
	if !a.hasKubeconfig() {
		return "is it running? start one with fleetgate dev, or name one with --server, or its cluster with --context"
	}
	kubectl := "kubectl"
	if a.person.Context != "" {
		kubectl += " --context " + a.person.Context
	}
	return fmt.Sprintf("check whether they are running: %s -n %s get pods", kubectl, a.person.Namespace)
}

// ask returns the view, and prints its notices to stderr. Every reading command begins with it.
func (a *replicaClient) ask(ctx context.Context, q api.Query) (api.View, error) {
	v, err := a.view(ctx, q)
	if err == nil {
		a.warn(v)
	}
	return v, err
}

// warn prints to stderr what users should know about a view, such as that there is no leader.
func (a *replicaClient) warn(v api.View) {
	switch {
	case v.Notice != "":
		_, _ = fmt.Fprintln(a.err, "notice:", v.Notice)
	case v.Leader == "":
		_, _ = fmt.Fprintln(a.err, "notice:", errNoLeader)
	}
}

// warnUnread prints the member clusters whose changes do not take effect; only is the one that matters, "" = all.
func (a *replicaClient) warnUnread(v api.View, only string) {
	for _, c := range v.Clusters {
		if why := v.Unread(c); why != "" && (only == "" || only == c.Name) {
			a.notice("%s", why)
		}
	}
}

// notice prints a line to stderr, unless it has done so before.
func (a *replicaClient) notice(format string, args ...any) {
	line := escape.Line(fmt.Sprintf(format, args...))
	if a.noticed == nil {
		a.noticed = map[string]bool{}
	}
	if !a.noticed[line] {
		a.noticed[line] = true
		_, _ = fmt.Fprintln(a.err, "notice:", line)
	}
}
