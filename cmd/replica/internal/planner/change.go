package planner

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/kinds"
)

// change holds a proposal, converted to the watch events that the cluster would deliver if the proposal were applied.
type change struct {
	Live
	events              []event.Event
	changed             map[string]bool            // the names of the objects in events
	manifestPositions   map[event.Ref]string       // where each object appears in the manifests
	manifestObjects     map[event.Ref]event.Object // the objects in the manifests
	fetched             map[event.Ref]event.Object // objects read from the API server; nil if the object does not exist
	changesGlobalPolicy bool                       // The proposal changes a global policy.
	limitedGlobals      []event.Ref                // the changed global policies that may not close a Gateway
	denials             globalDenials              // for the Gateway that is being compared
	result              plan.Result
	// certificates holds the PEM of the chain of each compiled Secret, keyed by translate.SecretContext.
	certificates sync.Map
}

func newChange(live Live, p plan.Proposal) (*change, error) {
	if n := len(p.Objects) + len(p.Deleted); n > plan.MaxObjects {
		return nil, Errorf(http.StatusRequestEntityTooLarge, "the change has %d objects, the limit is %d", n,
			plan.MaxObjects)
	}
	c := &change{Live: live, changed: map[string]bool{}, manifestPositions: map[event.Ref]string{},
		manifestObjects: map[event.Ref]event.Object{}, fetched: map[event.Ref]event.Object{},
		result: plan.Result{Cluster: p.Cluster}}
	if live.Paused {
		c.addNote("the cluster is paused: this plan leaves out what has changed there since, which takes effect at resume")
	}
	// Date new objects an hour ahead, so that they are younger than all live objects even if the cluster's clock is
	// ahead.
	created := metav1.NewTime(time.Now().Add(time.Hour))
	for _, o := range p.Objects {
		if err := c.addManifestEvent(o, created); err != nil {
			return nil, err
		}
	}
	for _, ref := range c.withNamespaceContents(p.Deleted) {
		c.addDeleteEvent(ref)
	}
	c.addPlaceholderEndpoints()
	return c, nil
}

// addNote adds a note to the result. It drops notes beyond a fixed limit.
func (c *change) addNote(format string, args ...any) {
	const most = 50
	switch n := len(c.result.Notes); {
	case n < most:
		c.result.Notes = append(c.result.Notes, fmt.Sprintf(format, args...))
	case n == most:
		c.result.Notes = append(c.result.Notes, "further notes are left out")
	}
}

// liveObject returns the cluster's current version of an object, or nil.
func (c *change) liveObject(ref event.Ref) event.Object {
	packed := c.Objects.Get(ref)
	if packed == nil {
		return nil
	}
	o, _ := packed.Object() // Ignore the error: an object that cannot be decoded is unknown to the compiler too.
	return o
}

// addManifestEvent adds a create or update event for a manifest, unless the cluster already has an identical object.
func (c *change) addManifestEvent(m plan.Object, created metav1.Time) error {
	kind := kinds.Named(m.Kind)
	if kind.Name == "" {
		return Errorf(http.StatusBadRequest, "this replica does not know the kind %q: use its release of fleetgate",
			m.Kind)
	}
	o := kind.New()
	if err := event.Decode(m.JSON, o); err != nil || o.GetName() == "" || event.Of(o).Kind != m.Kind {
		return Errorf(http.StatusBadRequest, "%s: not the JSON of a %s", m.Place, m.Kind)
	}
	e := event.Of(o)
	c.manifestPositions[e.Ref()], c.manifestObjects[e.Ref()] = m.Place, o
	old := c.liveObject(e.Ref())
	switch {
	case old == nil:
		o.SetUID("planned")
		o.SetGeneration(1)
		o.SetCreationTimestamp(created)
		c.addEvent(e, "create")
	case !mergeLiveFields(old, o, m.Unlabel):
		o.SetUID(old.GetUID())
		o.SetGeneration(old.GetGeneration() + 1)
		o.SetCreationTimestamp(old.GetCreationTimestamp())
		c.addEvent(e, "change")
	}
	return nil
}

// addEvent adds a watch event to the change, and lists the event in the result. A created or changed Secret or
// ConfigMap is not listed. Otherwise a client could submit a guess of the content, and learn from the list whether the
// guess is right.
func (c *change) addEvent(e event.Event, action string) {
	c.events, c.changed[e.Ref().String()] = append(c.events, e), true
	if action == "delete" || !translate.ByName(e.Kind) {
		c.result.Changes.Add(plan.Change{Action: action, Object: e.Ref().String()})
	}
}

// mergeLiveFields copies the fields that `kubectl apply` would keep from an object's live version to the object in the
// manifest. It reports whether the two objects are then the same.
func mergeLiveFields(old, o event.Object, unlabel []string) (same bool) {
	switch o := o.(type) {
	case *corev1.Namespace:
		return mergeLabels(old, o, unlabel)
	case *gatewayv1.Gateway:
		return mergeLabels(old, o, unlabel) && api.SpecHash(old) == api.SpecHash(o) && hasSameDNSAnnotations(old, o)
	case *corev1.Service:
		was, ok := old.(*corev1.Service)
		return ok && mergeService(was.Spec, &o.Spec)
	}
	if kind := kinds.Named(event.Of(o).Kind); !kind.Is(kinds.Custom) {
		return !kind.Is(kinds.ByName) && sameEndpointSlice(old, o)
	}
	return api.SpecHash(old) == api.SpecHash(o) && hasSameDNSAnnotations(old, o)
}

// mergeLabels copies the labels of an object's live version to the object in the manifest, except those that the
// manifest sets or that unlabel lists. It reports whether the two objects then have the same labels.
func mergeLabels(old, o event.Object, unlabel []string) (same bool) {
	labels := map[string]string{}
	maps.Copy(labels, old.GetLabels())
	maps.DeleteFunc(labels, func(key, _ string) bool { return slices.Contains(unlabel, key) })
	maps.Copy(labels, o.GetLabels())
	o.SetLabels(labels)
	return maps.Equal(labels, old.GetLabels())
}

// mergeService copies the cluster IP and the IP families from a Service's live spec to the manifest's spec, unless the
// manifest sets them. It reports whether the two specs then agree in the fields that the compiler reads.
func mergeService(old corev1.ServiceSpec, s *corev1.ServiceSpec) (same bool) {
	s.ClusterIP = cmp.Or(s.ClusterIP, old.ClusterIP)
	if len(s.IPFamilies) == 0 {
		s.IPFamilies = old.IPFamilies
	}
	return s.Type == old.Type && s.ClusterIP == old.ClusterIP && s.SessionAffinity == old.SessionAffinity &&
		maps.Equal(s.Selector, old.Selector) && slices.EqualFunc(s.Ports, old.Ports, sameServicePort)
}

// withNamespaceContents returns refs, followed by the objects inside each Namespace that refs lists.
func (c *change) withNamespaceContents(refs []event.Ref) []event.Ref {
	var contents []event.Ref
	for _, ref := range refs {
		if ref.Kind != "Namespace" || ref.Name == "" {
			continue
		}
		for e := range c.Objects.In(ref.Name) {
			if !translate.ByName(e.Kind) {
				contents = append(contents, e.Ref())
			}
		}
	}
	slices.SortFunc(contents, func(a, b event.Ref) int { return cmp.Compare(a.String(), b.String()) })
	return slices.Concat(refs, contents)
}

// addDeleteEvent adds a delete event, unless the object is known not to exist.
func (c *change) addDeleteEvent(ref event.Ref) {
	mayExist := c.Objects.Get(ref) != nil || translate.ByName(ref.Kind) && c.FetchObject != nil
	if mayExist && !c.changed[ref.String()] {
		c.addEvent(event.Event{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name}, "delete")
	}
}
