package metrics

import (
	"container/list"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// namedObjects is how many objects of one cluster, kind and state get a series of their own.
const namedObjects = 5

// Objects counts Gateways, ListenerSets, routes and policies by their state. Each writer fills in its clusters.
type Objects struct {
	collector[*Objects]

	mu       sync.Mutex
	clusters map[string]*census
}

// object is the place of an object in the census of its cluster.
type object struct {
	kind    kind
	state   state
	trouble *list.Element // nil = it is live
}

// census holds the objects of one member cluster.
type census struct {
	objects map[record.Key]object
	count   [kinds][states]int
	trouble [kinds][states]list.List // of trouble, the oldest first; none for live
}

// trouble is an object that is not live.
type trouble struct {
	key   record.Key
	since time.Time // in this state
}

func newObjects() *Objects {
	o := &Objects{clusters: map[string]*census{}}
	o.collector = collector[*Objects]{objectFamilies, func() (*Objects, bool) { return o, true }}
	return o
}

// Set records the status of an object; nil = it no longer exists. It ignores the kinds that are not counted.
func (o *Objects) Set(k record.Key, status any) {
	kind, state, counted := classify(status)
	o.mu.Lock()
	defer o.mu.Unlock()
	var old object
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
		o.add(k, object{kind: kind, state: state})
	}
}

func (o *Objects) add(k record.Key, at object) {
	c := o.clusters[k.Cluster]
	if c == nil {
		c = &census{objects: map[record.Key]object{}}
		o.clusters[k.Cluster] = c
	}
	c.count[at.kind][at.state]++
	if at.state != live {
		at.trouble = c.trouble[at.kind][at.state].PushBack(trouble{k, time.Now()})
	}
	c.objects[k] = at
}

func (o *Objects) remove(k record.Key, at object) {
	c := o.clusters[k.Cluster]
	c.count[at.kind][at.state]--
	if at.trouble != nil {
		c.trouble[at.kind][at.state].Remove(at.trouble)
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
		o.eachState(func(cluster string, c *census, k kind, s state) {
			emit(float64(c.count[k][s]), cluster, kindNames[k], stateNames[s])
		})
	}, "cluster", "kind", "state"),
	gauge("fleetgate_object_not_live_seconds", "Only on the cluster's writer: how long an object has been in a "+
		"state other than live. It names the 5 oldest of each cluster, kind and state.", func(o *Objects, emit emit) {
		o.eachState(func(cluster string, c *census, k kind, s state) {
			next := c.trouble[k][s].Front()
			for n := 0; next != nil && n < namedObjects; n, next = n+1, next.Next() {
				t, _ := next.Value.(trouble)
				exact, namespace, name := translate.ObjectOf(t.key)
				emit(time.Since(t.since).Seconds(), cluster, kindNames[k], stateNames[s], exact+" "+namespace+"/"+name)
			}
		})
	}, "cluster", "kind", "state", "object"),
}

// eachState calls f for each cluster, kind and state. The caller holds mu.
func (o *Objects) eachState(f func(cluster string, c *census, k kind, s state)) {
	for cluster, c := range o.clusters {
		for k := range kinds {
			for s := range states {
				f(cluster, c, k, s)
			}
		}
	}
}
