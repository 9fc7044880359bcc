package status

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

const sharedFleet = "c/ns/gw"

// tenants is a Gateway with one proxy, and a ListenerSet and a route in each of many namespaces. Its API server takes
// 100 writes a second.
type tenants struct {
	*world
	writer *Writer
	limit  *rate.Limiter

	mu       sync.Mutex
	index    uint64            // of the last change
	acked    uint64            // by the proxy
	rejects  bool              // the proxy rejects something that belongs to no tenant
	indexes  map[string]uint64 // by namespace
	bare     map[string]bool   // namespaces whose route does not exist yet
	noSecret map[string]bool   // namespaces whose Secret has no record
	statuses map[string]string // by kind and namespace
	visits   int
	writes   int
}

func withTenants(t *testing.T, f func(*tenants)) {
	synctest.Test(t, func(t *testing.T) {
		c := &tenants{world: newWorld(), limit: rate.NewLimiter(100, 200), indexes: map[string]uint64{},
			bare: map[string]bool{}, statuses: map[string]string{}}
		c.writer = NewWriter(c, []string{ours}, slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { c.writer.Run(ctx) })
		f(c)
		cancel()
		running.Wait()
	})
}

func tenantKeys(from, to int) (keys []record.Key) {
	for i := from; i < to; i++ {
		for _, kind := range []record.Kind{record.KindListenerSet, record.KindRoute} {
			keys = append(keys, record.Key{Cluster: "c", Namespace: fmt.Sprint("t", i), Kind: kind})
		}
	}
	return keys
}

func (c *tenants) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

// commit changes the records of tenants, but not their generations.
func (c *tenants) commit(keys []record.Key) {
	c.locked(func() {
		c.index++
		for _, k := range keys {
			c.indexes[k.Namespace] = c.index
		}
	})
}

func (c *tenants) change(keys []record.Key) {
	c.commit(keys)
	c.writer.Touch(keys)
	synctest.Wait()
}

func (c *tenants) ack(index uint64) {
	c.locked(func() { c.acked = index })
	c.writer.Reported(sharedFleet, false)
	synctest.Wait()
}

// cost returns how many objects are composed and written while f runs, and in the time after it.
func (c *tenants) cost(after time.Duration, f func()) (visits, writes int) {
	c.locked(func() { c.visits, c.writes = 0, 0 })
	f()
	time.Sleep(after)
	c.locked(func() { visits, writes = c.visits, c.writes })
	return visits, writes
}

func (c *tenants) programmed(kind, namespace string) (is bool) {
	c.locked(func() { is = strings.Contains(c.statuses[kind+namespace], `"reason":"Programmed"`) })
	return is
}

func (c *tenants) ListenerSet(k record.Key) (s assemble.ListenerSetStatus, ok bool) {
	s = assemble.ListenerSetStatus{Object: record.Object{Kind: "ListenerSet", Namespace: k.Namespace, Generation: 1},
		Fleet: sharedFleet, Valid: true, Listeners: []gatewayv1.ListenerEntryStatus{{Name: "https", AttachedRoutes: 1}}}
	c.locked(func() {
		c.visits++
		s.Index, ok = c.indexes[k.Namespace]
		if c.bare[k.Namespace] {
			s.Listeners[0].AttachedRoutes = 0
		}
		if c.noSecret[k.Namespace] {
			s.Valid, s.Problems = false, map[string][]record.Problem{
				"https": {{Code: record.CodeReferentNotFound, Cause: record.Cause{Kind: "Secret"}}}}
		}
	})
	return s, ok
}

// Gateway counts the tenants.
func (c *tenants) Gateway(record.Key) (assemble.GatewayStatus, bool) {
	s := assemble.GatewayStatus{Object: record.Object{Kind: "Gateway", Namespace: "ns", Generation: 1}, Valid: true}
	c.locked(func() { s.AttachedListenerSets = int32(len(c.indexes)) })
	return s, true
}

func (c *tenants) Route(k record.Key) (assemble.RouteStatus, bool) {
	s, ok := c.world.Route(k)
	s.Object.Namespace = k.Namespace
	c.locked(func() { c.visits++; s.Index, ok = c.indexes[k.Namespace] })
	return s, ok
}

func (c *tenants) Converged(_ string, index uint64, _ record.Key) Convergence {
	if acked, _ := c.AckedIndex(""); acked >= index {
		return Convergence{Counted: 1, Acked: 1}
	}
	return Convergence{Counted: 1}
}

func (c *tenants) AckedIndex(string) (index uint64, rejects bool) {
	c.locked(func() { index, rejects = c.acked, c.rejects })
	return index, rejects
}

func (c *tenants) Source(string) member.Source { return tenantSource{c: c} }

type tenantSource struct {
	member.Source
	c *tenants
}

func (s tenantSource) ReadStatus(_ context.Context, kind, namespace, _ string) ([]byte, string, error) {
	status := ""
	s.c.locked(func() { status = s.c.statuses[kind+namespace] })
	if status == "" {
		status = "null"
	}
	return []byte(status), "1", nil
}

func (s tenantSource) WriteStatus(ctx context.Context, st member.Status) (string, error) {
	err := s.c.limit.Wait(ctx)
	s.c.locked(func() { s.c.statuses[st.Kind+st.Namespace] = string(st.Status); s.c.writes++ })
	return "1", err
}

// TestReportsCostTheSameAmongMoreTenants: while all tenants wait for a proxy that lags, its reports concern only those
// that it has ACKed, even if it rejects something.
func TestReportsCostTheSameAmongMoreTenants(t *testing.T) {
	type cost struct {
		visits, writes int
		bytes          uint64
	}
	among := func(n int) (out cost) {
		withTenants(t, func(c *tenants) {
			c.locked(func() { c.rejects = true })
			for i := range n {
				c.change(tenantKeys(i, i+1))
			}
			time.Sleep(time.Minute)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			out.visits, out.writes = c.cost(time.Minute, func() {
				for i := range 50 {
					c.ack(uint64(i + 1))
				}
			})
			runtime.ReadMemStats(&after)
			out.bytes = after.TotalAlloc - before.TotalAlloc
		})
		return out
	}
	few, many := among(100), among(1_000)
	if few.visits != 100 || few.writes != 100 || many.visits != 100 || many.writes != 100 || many.bytes > 2*few.bytes {
		t.Errorf("50 tenants are ACKed: %+v among 100, %+v among 1,000", few, many)
	}
}

// TestNewTenantIsOneWriteForEachObject: its ListenerSet is live before its route exists, or its ACK is slow.
func TestNewTenantIsOneWriteForEachObject(t *testing.T) {
	withTenants(t, func(c *tenants) {
		_, writes := c.cost(time.Minute, func() {
			c.locked(func() { c.bare["t0"] = true })
			c.change(tenantKeys(0, 1)[:1])
			c.ack(1)
			time.Sleep(settleDelay / 2)
			c.locked(func() { c.bare["t0"] = false })
			c.change(tenantKeys(0, 1))
			time.Sleep(2 * settleDelay)
			c.ack(2)
		})
		if writes != 2 || !c.programmed("ListenerSet", "t0") || !c.programmed("HTTPRoute", "t0") {
			t.Errorf("%d writes: %v", writes, c.statuses)
		}
	})
}

// TestProgrammedOutlastsABusyProxy: a proxy needs seconds for other tenants before it ACKs a renewed certificate. One
// that never does is reported.
func TestProgrammedOutlastsABusyProxy(t *testing.T) {
	withTenants(t, func(c *tenants) {
		c.change(tenantKeys(0, 1))
		c.ack(1)
		if _, writes := c.cost(time.Minute, func() {
			c.change(tenantKeys(0, 1))
			time.Sleep(lagTimeout / 2)
			c.ack(2)
		}); writes != 0 {
			t.Errorf("%d writes for a late ACK", writes)
		}
		c.change(tenantKeys(0, 1))
		time.Sleep(lagTimeout + time.Second)
		if c.programmed("ListenerSet", "t0") || c.programmed("HTTPRoute", "t0") {
			t.Errorf("without an ACK: %v", c.statuses)
		}
	})
}

// TestBurstOfTenantsIsWrittenAtTheLimitOfTheCluster: each object is composed and written once, and a tenant that
// follows does not wait for the others.
func TestBurstOfTenantsIsWrittenAtTheLimitOfTheCluster(t *testing.T) {
	const n = 10_000
	withTenants(t, func(c *tenants) {
		visits, writes := c.cost(2*n*time.Second/100, func() {
			c.ack(2)
			c.change(tenantKeys(0, n))
			time.Sleep(time.Second)
			c.change(tenantKeys(n, n+1))
			time.Sleep(time.Second / 4)
			if !c.programmed("ListenerSet", fmt.Sprint("t", n)) {
				t.Error("one more tenant waits for the burst")
			}
		})
		if visits != 2*n+2 || writes != 2*n+2 {
			t.Errorf("%d objects: %d were composed and %d written", 2*n+2, visits, writes)
		}
	})
}

// TestReviewYieldsToChanges: a review writes what is wrong, after changes that are older than its findings.
func TestReviewYieldsToChanges(t *testing.T) {
	withTenants(t, func(c *tenants) {
		c.ack(2)
		c.commit(tenantKeys(0, 1_000))
		c.change(tenantKeys(1_000, 1_200))
		c.writer.Review(tenantKeys(0, 1_000))
		time.Sleep(3 * time.Second)
		for i := 1_000; i < 1_200; i++ {
			if !c.programmed("HTTPRoute", fmt.Sprint("t", i)) {
				t.Fatalf("changed tenant %d waits for the review", i)
			}
		}
		time.Sleep(time.Minute)
		c.locked(func() { delete(c.statuses, "HTTPRoute"+"t7") })
		visits, writes := c.cost(time.Minute, func() { c.writer.Review(tenantKeys(0, 1_200)) })
		if visits != 2_401 || writes != 1 {
			t.Errorf("one of 2,400 statuses is wrong: %d were composed and %d written", visits, writes)
		}
	})
}

// TestBurstIsOneWriteForEachObject: 20 tenants come each second, and the proxy ACKs them every 5 s, with a lag of 2 s.
func TestBurstIsOneWriteForEachObject(t *testing.T) {
	const n = 400
	gateway := []record.Key{{Cluster: "c", Namespace: "ns", Kind: record.KindGateway, Name: "gw"}}
	withTenants(t, func(c *tenants) {
		_, writes := c.cost(2*time.Second, func() {
			for i := range n {
				c.change(tenantKeys(i, i+1))
				c.writer.Touch(gateway)
				time.Sleep(time.Second / 20)
				if i%100 == 99 {
					c.ack(uint64(i - 40))
				}
			}
			time.Sleep(2 * time.Second)
			c.ack(n)
		})
		if writes > 2*n+5 {
			t.Errorf("%d writes for %d tenants and their Gateway", writes, n)
		}
		for _, k := range tenantKeys(0, n) {
			if !c.programmed("ListenerSet", k.Namespace) || !c.programmed("HTTPRoute", k.Namespace) {
				t.Fatalf("%s is not programmed", k.Namespace)
			}
		}
		c.locked(func() {
			if got := c.statuses["Gateway"+"ns"]; !strings.Contains(got, fmt.Sprint(`"attachedListenerSets":`, n)) {
				t.Errorf("the Gateway has %s", got)
			}
		})
	})
}

// TestMissingSecretIsReportedLateInABurst: a Secret that is read seconds after its ListenerSet causes no status write.
// A Secret that stays missing is still reported, and promptly if there is no burst.
func TestMissingSecretIsReportedLateInABurst(t *testing.T) {
	sets := []record.Key{tenantKeys(0, 1)[0], tenantKeys(1, 2)[0]}
	for name, test := range map[string]struct {
		others int
		acked  uint64
	}{"alone": {0, 2}, "others wait for ACKs": {20, 1}, "others wait for the API server": {400, 2}} {
		withTenants(t, func(c *tenants) {
			written := func(namespace string) (is bool) {
				c.locked(func() { is = c.statuses["ListenerSet"+namespace] != "" })
				return is
			}
			c.locked(func() { c.noSecret = map[string]bool{"t0": true, "t1": true} })
			c.commit(sets)
			c.ack(test.acked)
			c.change(tenantKeys(2, 2+test.others))
			c.writer.Touch(sets)
			time.Sleep(3 * time.Second)
			if written("t0") != (test.others == 0) {
				t.Errorf("%s: the missing Secret is reported within 3 s: %t", name, written("t0"))
			}
			c.locked(func() { delete(c.noSecret, "t0") })
			c.writer.Touch(sets[:1])
			time.Sleep(time.Second)
			if !c.programmed("ListenerSet", "t0") {
				t.Errorf("%s: a tenant waits although its Secret was read", name)
			}
			time.Sleep(burstTimeout)
			if !written("t1") {
				t.Errorf("%s: a Secret that stays missing is not reported", name)
			}
		})
	}
}

// TestBurstGetsStatusesWithoutACKs: its objects become pending, and so do those that follow. What a Gateway
// says apart from its counts never waits for a burst.
func TestBurstGetsStatusesWithoutACKs(t *testing.T) {
	withTenants(t, func(c *tenants) {
		expect := func(want int, after time.Duration, keys []record.Key) {
			t.Helper()
			if _, writes := c.cost(after+time.Millisecond, func() { c.change(keys) }); writes != want {
				t.Fatalf("%d writes after %v, want %d", writes, after, want)
			}
		}
		expect(0, 2*ackTimeout, tenantKeys(0, 50))
		_, writes := c.cost(settleDelay, func() {
			c.writer.Touch([]record.Key{{Cluster: "c", Namespace: "ns", Kind: record.KindGateway, Name: "gw"}})
		})
		if writes != 1 {
			t.Errorf("%d writes of a new Gateway", writes)
		}
		expect(100, burstTimeout-2*ackTimeout, nil)
		expect(2, burstTimeout, tenantKeys(50, 51))
	})
}
