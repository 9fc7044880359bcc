package installation

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/scope"
)

// Declaration is a member cluster that an object or a file registers.
type Declaration struct {
	Origin     string // what declares it, such as "Secret fleetgate-system/prod"; unique
	Cluster    string // its name
	Kubeconfig []byte
	Options
	Problem string // why it cannot be registered, "" = no mistake was found so far

	// Credentials returns the kubeconfig if the object does not contain it; nil = the object does. The result may change
	// while the object stays the same.
	Credentials func(context.Context) ([]byte, error)

	Object Declarer // zero = a file
}

// Check returns why a cluster cannot be registered, or nil if no reason is found without connecting to it.
func (d Declaration) Check() error {
	if d.Problem != "" {
		return errors.New(d.Problem)
	}
	if d.Credentials != nil {
		return nil
	}
	_, err := kubeclient.ParseKubeconfig(d.Kubeconfig)
	return err
}

// Declarer is an object that declares member clusters.
type Declarer struct{ APIVersion, Kind, Namespace, Name, UID string }

// Options are the settings of a registration other than the credentials.
type Options struct {
	XDS          string // host:port where the cluster's Envoys reach the replicas, "" = the replicas' default
	Certificates string
	Scope        scope.Scope
	Labels       map[string]string // nil = none
}

// Annotations of an object that declares a member cluster. A kubeconfig in a directory contains them as an extension.
const (
	annotationPrefix = "fleetgate.io/"
	optionXDS        = "xds"
	optionCerts      = "certificates"
	optionNamespaces = "namespaces" // separated by commas
	optionFleetsIn   = "fleets-in"
	optionReadOnly   = "read-only"
	optionLabels     = "labels" // KEY=VALUE, separated by commas
)

// nameAnnotation replaces the name that an object gives its cluster.
const nameAnnotation = annotationPrefix + "name"

var optionNames = []string{optionXDS, optionCerts, optionNamespaces, optionFleetsIn, optionReadOnly, optionLabels}

// optionsFrom reads options by their names. namespaces is the default of the option that lists namespaces.
func optionsFrom(get func(name string) string, namespaces ...string) (Options, error) {
	list := func(name string) []string {
		return strings.FieldsFunc(get(name), func(r rune) bool { return r == ',' || r == ' ' })
	}
	readOnly := false
	if s := get(optionReadOnly); s != "" {
		var err error
		if readOnly, err = strconv.ParseBool(s); err != nil {
			return Options{}, errReadOnly
		}
	}
	if named := list(optionNamespaces); len(named) > 0 {
		namespaces = named
	}
	var own map[string]string
	if text := get(optionLabels); text != "" {
		var err error
		if own, err = labels.ConvertSelectorToLabelsMap(text); err != nil {
			return Options{}, errors.New("its labels are not valid: write them like env=prod,region=eu")
		}
	}
	s, err := scope.New(namespaces, list(optionFleetsIn), readOnly)
	return Options{XDS: get(optionXDS), Certificates: get(optionCerts), Scope: s, Labels: own}, err
}

// Convention is a kind of object that declares member clusters.
type Convention struct {
	// Cluster is the member cluster that has the objects, "" = that in which the replicas run.
	Cluster string
	// Programs are the paths of the programs that may be run to obtain credentials, by the name of their access provider.
	Programs map[string]string

	// programs caches the output of programs by the UID of the object, so that a change of one object does not run them
	// for the others.
	programs *sync.Map
	kind     string // of such an object, as shown to users
	resource schema.GroupVersionResource
	labels   string // label selector
	fields   string // field selector
	// declared returns the clusters that an object declares.
	declared func(*unstructured.Unstructured) []Declaration
	// credentials returns how to obtain the kubeconfig of a declared cluster. It or its result is nil if the
	// object has it.
	credentials func(*Namespace, Convention, *unstructured.Unstructured) func(context.Context) ([]byte, error)
}

// Origin returns the common prefix of the Origins of all clusters that objects of a namespace declare.
func (c Convention) Origin(namespace string) string {
	return strings.ReplaceAll(c.kind+" "+c.Cluster+"/"+namespace+"/", " /", " ")
}

// Needs names the resource that the replicas must be allowed to list and watch.
func (c Convention) Needs() string {
	return strings.TrimSuffix(c.resource.Resource+"."+c.resource.Group, ".")
}

// FollowClusters calls changed with all member clusters that objects of a convention declare in the namespace, once
// these have been read and after every change, until ctx ends. report receives the outcome of each request.
func (n *Namespace) FollowClusters(ctx context.Context, c Convention, changed func([]Declaration),
	report func(error)) {
	c.programs = &sync.Map{}
	client := n.client.Resource(c.resource).Namespace(n.namespace)
	kubeclient.Reflect(ctx, c.resource.Resource, kubeclient.ListWatch(kubeclient.NewBudget(0, 0).Reserve(),
		func(o *metav1.ListOptions) { o.LabelSelector, o.FieldSelector = c.labels, c.fields }, report,
		func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return client.List(ctx, o) },
		func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) { return client.Watch(ctx, o) }),
		&declarers{Store: cache.NewStore(cache.MetaNamespaceKeyFunc), home: n, convention: c, changed: changed})
}

// declarers is the store of FollowClusters.
type declarers struct {
	cache.Store
	home       *Namespace
	convention Convention
	changed    func([]Declaration)
}

func (s *declarers) publish(err error) error {
	var out []Declaration
	for _, o := range s.List() {
		if u, ok := o.(*unstructured.Unstructured); ok {
			out = append(out, s.convention.read(s.home, u)...)
		}
	}
	slices.SortFunc(out, func(a, b Declaration) int { return strings.Compare(a.Origin, b.Origin) })
	s.changed(out)
	return err
}

// read returns the clusters that an object declares, and sets the fields that do not depend on the convention.
func (c Convention) read(n *Namespace, u *unstructured.Unstructured) []Declaration {
	out := c.declared(u)
	for i := range out {
		d := &out[i]
		origin := c.Origin(u.GetNamespace()) + u.GetName()
		if d.Origin != "" { // one of several in the object
			origin += " " + d.Origin
		}
		d.Origin = origin
		if name := u.GetAnnotations()[nameAnnotation]; name != "" && len(out) > 1 {
			d.Problem = "the annotation " + nameAnnotation + " cannot name several clusters: remove it"
		} else if name != "" {
			d.Cluster = name
		}
		if c.credentials != nil {
			d.Credentials = c.credentials(n, c, u)
		}
		d.Object = Declarer{u.GetAPIVersion(), u.GetKind(), u.GetNamespace(), u.GetName(), string(u.GetUID())}
		options, err := optionsFrom(func(name string) string { return u.GetAnnotations()[annotationPrefix+name] },
			d.Scope.Namespaces...)
		if d.Options = options; err != nil && d.Problem == "" {
			d.Problem = err.Error()
		}
	}
	return out
}

// Add implements cache.ReflectorStore.
func (s *declarers) Add(o any) error { return s.publish(s.Store.Add(o)) }

// Update implements cache.ReflectorStore.
func (s *declarers) Update(o any) error { return s.publish(s.Store.Update(o)) }

// Delete implements cache.ReflectorStore.
func (s *declarers) Delete(o any) error { return s.publish(s.Store.Delete(o)) }

// Replace implements cache.ReflectorStore.
func (s *declarers) Replace(list []any, version string) error {
	return s.publish(s.Store.Replace(list, version))
}
