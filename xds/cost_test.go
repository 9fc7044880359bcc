package xds

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// tenantTypes are the types of which each tenant has one resource, named after it.
var tenantTypes = []resource.Type{resource.Secret, resource.Cluster, resource.Endpoints, resource.Extension,
	resource.Route}

func tenantResource(t resource.Type, name string, version uint64) resource.Resource {
	r := resource.Resource{Type: t, Name: name, Version: fmt.Sprint(version), Bytes: [][]byte{{}}}
	if t == resource.Route {
		r.Uses = []string{name}
	}
	return r
}

// tenantsRig is a server with one stream, which is driven without goroutines, and ACKs everything.
type tenantsRig struct {
	t     *testing.T
	srv   *Server
	st    *stream
	index uint64
	names []string
}

// discard is a stream that sends nothing, and allocates nothing.
type discard struct{ sinkhole }

func (discard) SendMsg(any) error { return nil }

func newTenantsRig(t *testing.T, tenants int) *tenantsRig {
	r := &tenantsRig{t: t, srv: New(Config{Gate: true, GateTimeout: time.Hour}), index: 1}
	all := []resource.Resource{listenerOf("l", "1", "l", 80)}
	for n := range tenants {
		r.names = append(r.names, fmt.Sprintf("tenant-%05d", n))
		for _, typ := range tenantTypes {
			all = append(all, tenantResource(typ, r.names[n], 1))
		}
	}
	put(r.srv, 1, all...)
	var err error
	r.st, err = r.srv.join(Identity{Cluster: "c", Namespace: "ns", Gateway: "gw", Proxy: "p"}, discard{})
	r.must(err)
	t.Cleanup(func() { r.st.timer.Stop() })
	r.ask(resource.Cluster)
	r.ask(resource.Listener)
	r.st.usesECDS = true
	for _, typ := range tenantTypes {
		if typ != resource.Cluster {
			r.ask(typ, r.names...)
		}
	}
	return r
}

func (r *tenantsRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *tenantsRig) ask(t resource.Type, names ...string) {
	r.must(r.st.handle(&request{typeURL: resource.URLs[t], subscribe: names}, time.Now()))
	r.ackAll()
}

func (r *tenantsRig) ackAll() {
	for more := true; more; {
		r.must(r.st.flush(time.Now()))
		more = false
		for t := range r.st.types {
			for sub := &r.st.types[t]; len(sub.inflight) > 0; more = true {
				r.must(r.st.handle(&request{typeURL: resource.URLs[t], nonce: sub.inflight[0].nonce}, time.Now()))
			}
		}
	}
}

// change applies an update, and serves it.
func (r *tenantsRig) change(resources ...resource.Resource) {
	r.index++
	put(r.srv, r.index, resources...)
	r.ackAll()
	if r.st.acked != r.index {
		r.t.Fatalf("the watermark is %d, want %d", r.st.acked, r.index)
	}
}

// replaceTenant changes each resource of the last tenant, removes the tenant, and adds it again.
func (r *tenantsRig) replaceTenant() {
	name := r.names[len(r.names)-1]
	var removed, added []resource.Resource
	for _, t := range tenantTypes {
		r.change(tenantResource(t, name, r.index))
		removed, added = append(removed, gone(t, name)), append(added, tenantResource(t, name, 0))
	}
	r.change(removed...)
	r.change(added...)
}

// hideOthers makes any look at the resources of all tenants but the last one panic.
func (r *tenantsRig) hideOthers() {
	last := len(r.names) - 1
	for _, t := range tenantTypes {
		clear(r.st.fleet.tables[t].items[:last])
		for id := range r.st.types[t].held {
			if int(id) != last {
				r.st.types[t].held[id] = nil
			}
		}
	}
}

// TestCostOfAChangeIgnoresTheFleet: neither Apply nor a stream looks at the resources of other tenants, and what they
// allocate and send is the same among 10,000 tenants as among 1,000.
func TestCostOfAChangeIgnoresTheFleet(t *testing.T) {
	type cost struct{ allocated, sent uint64 }
	measure := func(tenants int) cost {
		r := newTenantsRig(t, tenants)
		r.hideOthers()
		var allocated []uint64
		sent := r.srv.Stats().Resources
		for range 9 {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			r.replaceTenant()
			runtime.ReadMemStats(&after)
			allocated = append(allocated, after.TotalAlloc-before.TotalAlloc)
		}
		for typ, sub := range r.st.types {
			if n := len(sub.due) + len(sub.forced) + len(sub.late); n > 1 {
				t.Errorf("%d tenants: each plan visits %d blocks of type %d", tenants, n, typ)
			}
		}
		return cost{slices.Min(allocated), r.srv.Stats().Resources - sent} // now and then, the log of a table grows
	}
	small, large := measure(1000), measure(10_000)
	t.Logf("1,000 tenants: %+v; 10,000 tenants: %+v", small, large)
	if large.sent != small.sent || large.allocated > small.allocated*11/10 {
		t.Error("the cost grows with the fleet")
	}
}

// TestOneReportForAChange: the log has entries between those of a fleet, and the ACKs of a large fleet take some time.
// Neither may cause a report, and no timer may wake the stream afterwards.
func TestOneReportForAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := plainServer(Config{Gate: true})
		put(s, 10, listenerOf("l", "1", "r", 80), routeOf("r", "1"))
		p := openPipe(t, s)
		p.ask(resource.Listener)
		p.expect(resource.Listener, "l")
		p.ask(resource.Route, "r")
		p.expect(resource.Route, "r")
		time.Sleep(time.Minute)
		before := s.Stats().Reports

		put(s, 20, routeOf("r", "2"))
		time.Sleep(5 * reportEvery)
		p.expect(resource.Route, "r")
		synctest.Wait()
		if n, acked := s.Stats().Reports-before, s.Proxies()[0].Acked; n != 1 || acked != 20 {
			t.Errorf("%d reports up to index %d, want one with 20", n, acked)
		}
		s.eachStream(func(st *stream) {
			st.mu.Lock()
			defer st.mu.Unlock()
			if st.timer.Stop() {
				t.Error("the timer of the stream still runs")
			}
		})

		put(s, 30, routeOf("r", "3"))
		time.Sleep(quietReport + reportEvery)
		if acked := s.Proxies()[0].Acked; acked != 29 {
			t.Errorf("without an ACK, the proxy is reported at index %d, want 29", acked)
		}
	})
}

// TestPlainAckNeedsNoWakeUp: run is woken only if the ACK lets something else be sent.
func TestPlainAckNeedsNoWakeUp(t *testing.T) {
	r := newTenantsRig(t, 1)
	send := func() {
		r.index++
		put(r.srv, r.index, tenantResource(resource.Route, r.names[0], r.index))
		<-r.st.wake
		r.must(r.st.flush(time.Now()))
	}
	ack := func() (woken bool) {
		done, err := r.st.handleAtOnce(&request{typeURL: resource.URLs[resource.Route],
			nonce: r.st.types[resource.Route].inflight[0].nonce})
		if !done || err != nil {
			t.Fatalf("the ACK was not handled at once: %v", err)
		}
		return len(r.st.wake) > 0
	}
	send()
	if woken := ack(); woken || r.st.acked != r.index {
		t.Errorf("woken: %v, watermark: %d, want false and %d", woken, r.st.acked, r.index)
	}
	send()
	send() // it waits for the ACK of the first
	if woken := ack(); !woken || len(r.st.unsent) != 1 {
		t.Errorf("woken: %v, to be sent: %d, want true and 1", woken, len(r.st.unsent))
	}
}
