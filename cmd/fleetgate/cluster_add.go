package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/registration"
	clusterscope "github.com/fleetgate/fleetgate/cluster/scope"
	"github.com/fleetgate/fleetgate/cmd/api"
)

// addition contains the flags of `fleetgate cluster add`.
type addition struct {
	context, server    string
	request            api.RegisterRequest
	dryRun, print, yes bool
	timeout            time.Duration

	namespaces, fleetsIn []string
	readOnly, expires    bool
	edge                 bool
	workload             func() *api.Workload
	account              string
	given                func(flag string) bool

	person  *registration.Person
	facts   registration.Facts
	present api.Registration // zero = the cluster is new
	moves   bool             // the cluster gets another address of the group
}

// newClusterAdd returns `fleetgate cluster add`, which registers a member cluster.
func newClusterAdd(a *replicaClient) *cobra.Command {
	var f addition
	cmd := &cobra.Command{
		Use:   "add CONTEXT",
		Short: "Register a member cluster",
		Long: "Register the cluster of a kubeconfig context as a member cluster. With your permissions, the command\n" +
			"creates a service account that has the permissions that Fleetgate needs. The replicas get a token of\n" +
			"that account, and renew it. Your own credentials, and the programs that issue them (EKS, GKE, AKS),\n" +
			"stay on this machine.\n\n" +
			"A new cluster also gets edge replicas, with which its Envoys start and follow pods while the home\n" +
			"cluster is down. If they do not start, the command says why, and deletes them again. That is an error\n" +
			"only with --edge, or with a flag that adapts them, such as --storage-class.\n\n" +
			"The command first shows what it will do, and asks for confirmation unless --yes is given. To renew\n" +
			"permissions and credentials, or to change a setting, run it again: all other settings are kept.",
		Example: "  fleetgate cluster add prod-eu --xds fleetgate.example.com:18000\n" +
			"  fleetgate --context home cluster add arn:aws:eks:eu-west-1:123456789012:cluster/prod --name prod-eu",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 1 || f.print && len(args) == 0 {
				return nil
			}
			return usageError{errors.New("name one context of your kubeconfig; kubectl config get-contexts lists them")}
		},
	}
	f.define(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if f.print {
			return f.printManifests(a.out)
		}
		if f.account != "" {
			return usageError{errors.New("--service-account needs --print: fleetgate cluster add uses its own account")}
		}
		f.context = args[0]
		return a.addCluster(cmd.Context(), &f)
	}
	return cmd
}

// printManifests prints the manifests that the flags describe.
func (f *addition) printManifests(w io.Writer) error {
	of, err := clusterscope.New(f.namespaces, f.fleetsIn, f.readOnly)
	if err != nil {
		return usageError{err}
	}
	var all []byte
	if f.account == "" {
		all, err = registration.Manifests(of)
	} else if all, err = registration.ManifestsFor(of, f.account); err != nil {
		return usageError{err}
	}
	if err == nil {
		_, err = w.Write(all)
	}
	return err
}

// define adds the flags to fs.
func (f *addition) define(fs *pflag.FlagSet) {
	f.given = fs.Changed
	fs.StringVar(&f.request.Cluster, "name", "", "name of the member cluster (default: unchanged, or the last part of "+
		"CONTEXT)")
	fs.StringVar(&f.request.XDS, "xds", "", "host:port at which its Envoys reach the replicas (default: unchanged, or "+
		"--fleet-xds of the replicas)")
	fs.StringVar(&f.request.Certificates, "certificates", "",
		"host:port at which its Envoys get their certificates (default: unchanged, or the host of --xds, port 18001)")
	fs.StringVar(&f.server, "api-server", "", "URL at which the replicas reach its API server (default: unchanged, "+
		"or the one in your kubeconfig)")
	fs.BoolVar(&f.expires, "token-expires", true, "give the replicas a token that expires unless they renew it; false "+
		"gives them one that is valid until this command replaces it. A registered cluster keeps its kind of token")
	fs.StringVar(&f.account, "service-account", "", "with --print, NAMESPACE/NAME of an existing service account that "+
		"gets the permissions, such as Istio's reader")
	fs.StringSliceVar(&f.namespaces, "namespaces", nil, "use only these namespaces; everything in others, such as "+
		"backends and EnvoyFleets, is ignored (default: unchanged, or all for a new cluster)")
	fs.StringSliceVar(&f.fleetsIn, "fleets-in", nil, "run Envoys only for Gateways in these namespaces; for others, "+
		"run them yourself with fleetgate gateway bootstrap (default: unchanged, or all for a new cluster)")
	fs.BoolVar(&f.readOnly, "read-only", false, "write nothing to the cluster except Fleetgate's own token: run no "+
		"Envoys, and show statuses only in fleetgate gateway list and route list. Envoys that you run yourself are served; "+
		"those that Fleetgate created before keep running, but it no longer manages them")
	fs.StringToStringVar(&f.request.Labels, "labels", nil, "labels to add, by which global policies select it, such "+
		"as env=prod,region=eu")
	fs.BoolVar(&f.edge, "edge", false, "install edge replicas, unless it has working ones or a voter (default: true for "+
		"a new cluster without --namespaces or --read-only). false removes none")
	f.workload = addWorkloadFlags(fs)
	fs.BoolVar(&f.dryRun, "dry-run", false, "show what the command would do, and exit")
	fs.BoolVar(&f.print, "print", false, "print the manifests of the service account and its permissions, and exit")
	fs.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	fs.DurationVar(&f.timeout, "timeout", 5*time.Minute, "how long to wait until the replicas have read the cluster, "+
		"and then for edge replicas that flags ask for")
}

// addCluster registers a cluster. It checks everything that can be refused before it changes anything.
func (a *replicaClient) addCluster(ctx context.Context, f *addition) error {
	if err := a.inspect(ctx, f); err != nil {
		return err
	}
	if err := a.previewAddition(ctx, f); err != nil || f.dryRun {
		return err
	}
	if err := a.confirm(f.yes, "Continue?"); err != nil {
		return err
	}
	if f.revokesWriting() {
		if err := a.stopWriting(ctx, f); err != nil {
			return err
		}
	}
	token, err := a.grant(ctx, f)
	if err != nil {
		return err
	}
	if err := f.person.Narrow(ctx, f.request.Scope); err != nil {
		_, _ = fmt.Fprintf(a.err, "notice: permissions that it no longer needs may remain: %v\n", err)
	}
	_, _ = fmt.Fprintf(a.out, "registered; waiting until the replicas have read the cluster\n")
	if f.request.EdgeXDS != "" {
		if err := a.adoptEdge(ctx, f); err != nil {
			return err
		}
	}
	err = a.awaitSync(ctx, f)
	if !f.expires || f.hadLastingToken() {
		if err := f.person.RevokeOtherTokens(ctx, token); err != nil {
			_, _ = fmt.Fprintf(a.err, "notice: its earlier token may still be valid: %v\n", err)
		}
	}
	if err == nil {
		err = a.provideEdge(ctx, f)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(a.out, "%s is a member cluster. %s\n", f.request.Cluster, f.nextStep())
	return err
}

// inspect reads the cluster and its present registration, and completes the request with them.
func (a *replicaClient) inspect(ctx context.Context, f *addition) (err error) {
	if f.person, err = registration.Open(a.person.Kubeconfig, f.context); err != nil {
		return err
	}
	if f.facts, err = f.person.Inspect(ctx); err != nil {
		return fmt.Errorf("reading the cluster of context %s with your permissions: %w", f.context, err)
	}
	v, err := a.view(ctx, api.Query{Only: api.NoObjects})
	if err != nil {
		return err
	}
	for _, c := range v.Clusters {
		if r := c.Registration; r != nil && r.UID == f.facts.UID && cmp.Or(f.request.Cluster, c.Name) == c.Name {
			f.request.Cluster, f.present = c.Name, *r
		}
	}
	f.request.Cluster = cmp.Or(f.request.Cluster, installation.ClusterName(f.context))
	if err := f.keepSettings(); err != nil {
		return usageError{err}
	}
	if !f.given("edge") {
		isNew := !slices.ContainsFunc(v.Clusters, func(c api.MemberCluster) bool { return c.Name == f.request.Cluster })
		f.edge = f.workload() != nil || isNew && len(f.namespaces) == 0 && !f.readOnly
	}
	if f.edge && f.readOnly {
		return usageError{errors.New("a read-only cluster cannot have edge replicas: add --read-only=false")}
	}
	if f.present.Server == "" && !f.given("api-server") && a.forwards() && isLoopback(f.server) {
		return fmt.Errorf("%s is a loopback address, which the replicas cannot reach: name one that they can reach "+
			"with --api-server https://HOST:6443", f.server)
	}
	return f.person.CheckNamespaces(ctx, f.request.Scope)
}

// keepSettings gives each flag that is not given its value in the present registration. The replicas do that for the
// addresses of the group.
func (f *addition) keepSettings() (err error) {
	was := f.present.Scope
	if !f.given("api-server") {
		f.server = f.present.Server
	}
	f.server = cmp.Or(f.server, f.facts.Server)
	if !f.given("token-expires") {
		f.expires = !f.hadLastingToken()
	}
	if !f.given("namespaces") {
		f.namespaces = was.Namespaces
	}
	if !f.given("read-only") {
		f.readOnly = was.ReadOnly
	}
	if !f.given("fleets-in") && !f.readOnly {
		f.fleetsIn = was.FleetsIn
	}
	if f.request.Scope, err = clusterscope.New(f.namespaces, f.fleetsIn, f.readOnly); err != nil && !was.Whole() {
		return withHint(err, "flags that you leave out keep their values:"+was.Flags())
	}
	return err
}

func (f *addition) hadLastingToken() bool {
	return f.present.Server != "" && f.present.Expires.IsZero()
}

// revokesWriting reports whether applying the manifests of the new scope takes away a right to write. Roles in single
// namespaces stay until the cluster is registered with that scope, but a ClusterRole is replaced.
func (f *addition) revokesWriting() bool {
	from, to := f.present.Scope, f.request.Scope
	return f.present.Server != "" && !from.ReadOnly && (to.ReadOnly || len(from.Namespaces) == 0 && len(to.Namespaces) > 0)
}

// isLoopback reports whether the host of a URL is loopback, as in the kubeconfigs of kind, minikube and k3d.
func isLoopback(server string) bool {
	u, err := url.Parse(server)
	return err == nil && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback())
}

// stopWriting registers a cluster with its new scope before the permissions of the old one are revoked. This lets the
// replicas write the final statuses, and remove their finalizers.
func (a *replicaClient) stopWriting(ctx context.Context, f *addition) error {
	token, err := f.person.Token(ctx)
	if err != nil {
		return withHint(err, "if the service account is gone, first run this command without changing the scope")
	}
	kubeconfigs, err := f.person.Kubeconfigs(ctx, f.server, token)
	if err != nil {
		return err
	}
	return a.register(ctx, f.request, kubeconfigs, 0)
}

// grant creates the service account with its permissions, and registers the cluster with a token of it.
func (a *replicaClient) grant(ctx context.Context, f *addition) (token registration.Token, err error) {
	skipped, err := f.person.Apply(ctx, f.request.Scope)
	if err != nil {
		return token, err
	}
	for _, what := range skipped {
		_, _ = fmt.Fprintf(a.err, "notice: this version of Kubernetes has no %s, so it was not created\n", what)
	}
	_, _ = fmt.Fprintln(a.out, "created the service account and its permissions")
	if token, err = a.issueToken(ctx, f.person, f.expires); err != nil {
		return token, err
	}
	if f.present.Server == "" {
		if f.request.EdgeXDS, f.request.EdgeAuthority, err = f.person.EdgeReplicas(ctx); err != nil {
			return token, err
		}
	}
	if err := a.registerWith(ctx, f, token); err != nil {
		return token, withHint(err, f.howToGoOn())
	}
	_, _ = fmt.Fprintln(a.out, "its token has all permissions")
	return token, nil
}

// registerWith registers the cluster, and checks the permissions of the token. At another address than that of the
// person's kubeconfig, only the replicas can check them.
func (a *replicaClient) registerWith(ctx context.Context, f *addition, token registration.Token) error {
	kubeconfigs, err := f.person.Kubeconfigs(ctx, f.server, token)
	if err != nil {
		return err
	}
	if f.server == f.facts.Server {
		if err := awaitRights(ctx, f.person, kubeconfigs[0], f.request); err != nil {
			return err
		}
		return a.register(ctx, f.request, kubeconfigs, 0)
	}
	if err := a.register(ctx, f.request, kubeconfigs, rightsTimeout); err != nil {
		return err
	}
	return a.awaitRightsOfReplicas(ctx, f.request.Cluster)
}

// howToGoOn returns the hint for a registration that has failed.
func (f *addition) howToGoOn() string {
	switch {
	case f.present.Server == "":
		return fmt.Sprintf("the objects created there remain: run this again, or see fleetgate --context %s check for "+
			"how to delete its permissions", f.context)
	case !f.given("api-server") && f.server != f.facts.Server:
		return "if the address of its API server has changed, run this again with --api-server " + f.facts.Server
	}
	return "correct that, and run this again"
}

// awaitSync waits until the replicas that read a new member cluster have synced it.
func (a *replicaClient) awaitSync(ctx context.Context, f *addition) error {
	name, last := f.request.Cluster, ""
	err := poll(ctx, f.timeout, func(ctx context.Context) (bool, error) {
		v, err := a.view(ctx, api.Query{Only: api.NoObjects, Cluster: name})
		if err != nil {
			return false, err
		}
		synced, readers, why := 0, len(v.Replicas), ""
		for _, c := range v.Clusters {
			if c.Name == name {
				readers -= len(c.Replicas) - len(c.Readers())
			}
			for _, r := range c.Readers() {
				if c.Name == name && r.Synced {
					synced++
				} else if c.Name == name {
					why = r.Reason
				}
			}
		}
		now := strings.TrimSuffix(fmt.Sprintf("read by %d of %d replicas: %s", synced, readers, why), ": ")
		if now != last {
			_, _ = fmt.Fprintln(a.out, now)
			last = now
		}
		return synced > 0 && synced >= readers, nil
	})
	if err != nil {
		return fmt.Errorf("%s is registered, but not every replica has read it: %w; see fleetgate cluster check "+
			"%s", name, err, name)
	}
	return nil
}

// nextStep says what to do with a cluster that has been added.
func (f *addition) nextStep() string {
	switch {
	case f.facts.GatewayAPI == "":
		return "Next: install the Gateway API there; Fleetgate detects it at once. Then create a GatewayClass"
	case f.present.Server != "":
		return "Next: fleetgate cluster check " + f.request.Cluster
	}
	return fmt.Sprintf("Next: it needs a GatewayClass of Fleetgate, such as deploy/examples/kubernetes/class.yaml; "+
		"fleetgate cluster check %s looks for one. Then create a Gateway there", f.request.Cluster)
}
