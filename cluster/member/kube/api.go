package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
)

// api is a client of one API server. All its REST clients share one HTTP client.
type api struct {
	client   *http.Client
	typed    map[schema.GroupVersion]*rest.RESTClient
	metadata metadata.Interface
	discover *discovery.DiscoveryClient
	link     kubeclient.Link
	losses   *losses
	identity identity
	streams  atomic.Bool   // a probe has received a streamed list
	fetching chan struct{} // a semaphore for the reads of fetchMissingBackends
}

// options encodes list and watch options for every API group.
var options = func() runtime.ParameterCodec {
	s := runtime.NewScheme()
	metav1.AddToGroupVersion(s, schema.GroupVersion{Version: "v1"})
	return runtime.NewParameterCodec(s)
}()

func newAPI(c *rest.Config) (*api, error) {
	client, err := rest.HTTPClientFor(c)
	if err != nil {
		return nil, err
	}
	a := &api{client: client, typed: map[schema.GroupVersion]*rest.RESTClient{},
		identity: identity{turn: make(chan struct{}, 1)}, fetching: make(chan struct{}, parallelReads)}
	a.losses = &losses{api: a, last: map[*kind]definition{}, read: map[*kind]time.Time{}}
	if a.metadata, err = metadata.NewForConfigAndClient(c, client); err != nil {
		return nil, err
	}
	if a.discover, err = discovery.NewDiscoveryClientForConfigAndClient(c, client); err != nil {
		return nil, err
	}
	for _, k := range kinds {
		for _, v := range k.versions {
			gv := schema.GroupVersion{Group: k.group, Version: v}
			if a.typed[gv] != nil {
				continue
			}
			if a.typed[gv], err = rest.RESTClientForConfigAndClient(a.configFor(c, gv), client); err != nil {
				return nil, err
			}
		}
	}
	return a, nil
}

func (a *api) configFor(c *rest.Config, gv schema.GroupVersion) *rest.Config {
	out := rest.CopyConfig(c)
	out.GroupVersion, out.APIPath = &gv, "/apis"
	codecs := newCodecs()
	codecs.losses = a.losses
	out.NegotiatedSerializer = codecs
	switch gv.Group {
	case "":
		out.APIPath = "/api"
		fallthrough
	case "discovery.k8s.io":
		out.ContentType = runtime.ContentTypeProtobuf
		out.AcceptContentTypes = runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON
	}
	return out
}

// listWatch lists and watches a kind, or a single object of it if name is set. It calls report with the result of each
// request.
func (a *api) listWatch(arriving *kubeclient.Reservation, k *kind, version, namespace, name string,
	report func(error)) *cache.ListWatch {
	narrow := func(o *metav1.ListOptions) {
		o.LabelSelector = k.selector
		if name != "" {
			o.FieldSelector = "metadata.name=" + name
		}
	}
	if k.metadata {
		return a.listWatchMetadata(arriving, k, version, namespace, narrow, report)
	}
	client := a.typed[schema.GroupVersion{Group: k.group, Version: version}]
	get := func(o *metav1.ListOptions) *rest.Request {
		return client.Get().NamespaceIfScoped(namespace, namespace != "").Resource(k.resource).
			SpecificallyVersionedParams(o, options, schema.GroupVersion{Version: "v1"})
	}
	return kubeclient.ListWatch(arriving, narrow, report,
		func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			list := k.list()
			return list, get(&o).Do(ctx).Into(list)
		},
		func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) { return get(&o).Watch(ctx) })
}

func (a *api) listWatchMetadata(arriving *kubeclient.Reservation, k *kind, version, namespace string,
	narrow func(*metav1.ListOptions), report func(error)) *cache.ListWatch {
	client := a.metadata.Resource(schema.GroupVersionResource{Group: k.group, Version: version, Resource: k.resource}).
		Namespace(namespace)
	return kubeclient.ListWatch(arriving, narrow, report,
		func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return client.List(ctx, o) },
		func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) { return client.Watch(ctx, o) })
}

// object is an object as the API server returned it, including fields that our types do not know.
type object struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Status   json.RawMessage   `json:"status"`
	raw      []byte
}

func (a *api) at(r *rest.Request, k *kind, namespace, name string) *rest.Request {
	return r.NamespaceIfScoped(namespace, k.namespaced).Resource(k.resource).Name(name)
}

func parse(answer rest.Result) (object, error) {
	var o object
	raw, err := answer.Raw()
	if refused := answer.Error(); refused != nil { // more specific: it includes the API server's reason
		err = refused
	}
	if err != nil {
		return o, err
	}
	if err := json.Unmarshal(raw, &o); err != nil {
		return o, fmt.Errorf("the API server's response is not an object: %w", err)
	}
	o.raw = raw
	return o, nil
}

func (a *api) get(ctx context.Context, k *kind, version, namespace, name string) (object, error) {
	client := a.typed[schema.GroupVersion{Group: k.group, Version: version}]
	return parse(a.at(client.Get(), k, namespace, name).SetHeader("Accept", runtime.ContentTypeJSON).Do(ctx))
}

// read returns an object in the same form as lists and watches do, or nil if it does not exist.
func (a *api) read(ctx context.Context, k *kind, version, namespace, name string) (shaped member.Object, _ error) {
	what := fmt.Sprintf("reading %s %s/%s", k.name, namespace, name)
	err := contain.Call(nil, what, func() error {
		o, err := a.readObject(ctx, k, version, namespace, name)
		if err == nil {
			shaped, _ = k.shape(o)
		}
		return err
	})
	if err != nil && !apierrors.IsNotFound(err) {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	return shaped, nil
}

func (a *api) readObject(ctx context.Context, k *kind, version, namespace, name string) (member.Object, error) {
	if k.metadata {
		return a.metadata.Resource(schema.GroupVersionResource{Group: k.group, Version: version,
			Resource: k.resource}).Get(ctx, name, metav1.GetOptions{})
	}
	o := k.object()
	return o, a.at(a.typed[schema.GroupVersion{Group: k.group, Version: version}].Get(), k, namespace,
		name).Do(ctx).Into(o)
}

// putStatus replaces the status of an object, provided that its UID and resourceVersion still match. It refuses
// an object that has lost a field, which the write would drop for good.
func (a *api) putStatus(ctx context.Context, k *kind, version string, now object, status []byte) (object, error) {
	of := now.Metadata
	switch why, err := a.losses.lostField(ctx, k, &of, now.raw, time.Now()); {
	case err != nil:
		return object{}, err
	case why != "":
		return object{}, member.ErrHidden
	}
	body, err := json.Marshal(map[string]any{
		"apiVersion": k.gvk(version).GroupVersion().String(), "kind": k.name, "status": json.RawMessage(status),
		"metadata": map[string]any{"name": of.Name, "namespace": of.Namespace, "uid": of.UID,
			"resourceVersion": of.ResourceVersion},
	})
	if err != nil {
		return object{}, fmt.Errorf("encoding the status: %w", err)
	}
	client := a.typed[schema.GroupVersion{Group: k.group, Version: version}]
	r := a.at(client.Put(), k, of.Namespace, of.Name).SubResource("status")
	return parse(r.SetHeader("Content-Type", runtime.ContentTypeJSON).SetHeader("Accept",
		runtime.ContentTypeJSON).Body(body).Do(ctx))
}

// patch applies a JSON merge patch to an object.
func (a *api) patch(ctx context.Context, k *kind, version, namespace, name string, document any) error {
	body, err := json.Marshal(document)
	if err != nil {
		return fmt.Errorf("encoding the patch: %w", err)
	}
	client := a.typed[schema.GroupVersion{Group: k.group, Version: version}]
	return a.at(client.Patch(types.MergePatchType), k, namespace, name).Body(body).Do(ctx).Error()
}
