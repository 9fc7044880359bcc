package metrics

import (
	"container/list"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// maxNotLiveSeries limits how many objects that are not live get a Prometheus series of their own, per cluster, kind
// and state.
const maxNotLiveSeries = 5

// Objects counts Gateways, ListenerSets, routes and policies by their state. Each replica counts only the clusters
// whose statuses it writes.
type Objects struct {
	collector[*Objects]

	mu       sync.Mutex
	clusters map[string]*clusterObjects
}

// countedObject records the kind and state under which an object is counted.
type countedObject struct {
	kind           objectKind
	state          objectState
	notLiveElement *list.Element // the object's element in clusterObjects.notLive, or nil if the object is live
}

// clusterObjects holds the objects of one member cluster.
type clusterObjects struct {
	objects map[record.Key]countedObject
	count   [numKinds][numStates]int
	notLive [numKinds][numStates]list.List // lists of notLiveObject, oldest first; empty for the state live
}

// notLiveObject is an object in a state other than live.
type notLiveObject struct {
	key   record.Key
	since time.Time // when the object entered its current state
}

func newObjects() *Objects {
	o := &Objects{clusters: map[string]*clusterObjects{}}
	o.collector = collector[*Objects]{objectFamilies, func() (*Objects, bool) { return o, true }}
	return o
}

// Set records the status of an object. A nil status means that the object no longer exists. Set ignores the kinds that
// are not counted.
func (o *Objects) Set(k record.Key, status any) {
	kind, state, counted := classify(status)
	o.mu.Lock()
	defer o.mu.Unlock()
	var old countedObject
	known := false
	if c := o.clusters[k.Cluster]; c != nil {
		old, known = c.objects[k]
	}
	if known && counted && old.state == state {
		return
	}
	if known {
		o.remove(k, old)
	}
	if counted {
		o.add(k, countedObject{kind: kind, state: state})
	}
}

func (o *Objects) add(k record.Key, at countedObject) {
	c := o.clusters[k.Cluster]
	if c == nil {
		c = &clusterObjects{objects: map[record.Key]countedObject{}}
		o.clusters[k.Cluster] = c
	}
	c.count[at.kind][at.state]++
	if at.state != stateLive {
		at.notLiveElement = c.notLive[at.kind][at.state].PushBack(notLiveObject{k, time.Now()})
	}
	c.objects[k] = at
}

func (o *Objects) remove(k record.Key, at countedObject) {
	c := o.clusters[k.Cluster]
	c.count[at.kind][at.state]--
	if at.notLiveElement != nil {
		c.notLive[at.kind][at.state].Remove(at.notLiveElement)
	}
	delete(c.objects, k)
	if len(c.objects) == 0 {
		delete(o.clusters, k.Cluster)
	}
}

// Forget drops the objects of a cluster, when this replica no longer writes their statuses.
func (o *Objects) Forget(cluster string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.clusters, cluster)
}

// Collect implements prometheus.Collector.
func (o *Objects) Collect(out chan<- prometheus.Metric) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.collector.Collect(out)
}

var objectFamilies = []family[*Objects]{
	gauge("fleetgate_objects", "Only on the cluster's writer: objects by their state. The kind is Gateway, "+
		"ListenerSet, Route or Policy.", func(o *Objects, emit emit) {
		o.eachState(func(cluster string, c *clusterObjects, k objectKind, s objectState) {
			emit(float64(c.count[k][s]), cluster, kindNames[k], stateNames[s])
		})
	}, "cluster", "kind", "state"),
	gauge("fleetgate_object_not_live_seconds", "Only on the cluster's writer: how long an object has been in a "+
		"state other than live. It names the 5 oldest of each cluster, kind and state.", func(o *Objects, emit emit) {
		o.eachState(func(cluster string, c *clusterObjects, k objectKind, s objectState) {
			next := c.notLive[k][s].Front()
			for n := 0; next != nil && n < maxNotLiveSeries; n, next = n+1, next.Next() {
				t, _ := next.Value.(notLiveObject)
				exact, namespace, name := translate.ObjectOf(t.key)
				emit(time.Since(t.since).Seconds(), cluster, kindNames[k], stateNames[s], exact+" "+namespace+"/"+name)
			}
		})
	}, "cluster", "kind", "state", "object"),
}

// eachState calls f for each cluster, kind and state. The caller holds mu.
func (o *Objects) eachState(f func(cluster string, c *clusterObjects, k objectKind, s objectState)) {
	for cluster, c := range o.clusters {
		for k := range numKinds {
			for s := range numStates {
				f(cluster, c, k, s)
			}
		}
	}
}
