// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// replica is a Source, the controller of one shard and a store, which read a simulated API server. Its tests run under
// synctest. The cluster has a Gateway with a certificate, and a protected route to a Service in another namespace.
type replica struct {
	*simulated
	db        *store.Store
	proposing sync.Mutex
	source    *Source
	manager   *shard.Manager
	stop      func()
	epoch     uint64
	pods      int // how often the pod was replaced
}

var (
	routeRecord     = record.Key{Cluster: "c", Namespace: "shop", Kind: record.KindRoute, Name: "HTTPRoute/r"}
	gatewayRecord   = record.Key{Cluster: "c", Namespace: "shop", Kind: record.KindGateway, Name: "g"}
	endpointsRecord = record.Key{Cluster: "c", Namespace: "pods", Kind: record.KindEndpoints, Name: "s/80/auto"}
)

func routeTo(name, service string) string {
	return fmt.Sprintf("{metadata: {namespace: shop, name: %s}, spec: {parentRefs: [{name: g}], "+
		"rules: [{backendRefs: [{namespace: pods, name: %s, port: 80}]}]}}", name, service)
}

func policyFor(name, route string) string {
	return fmt.Sprintf("{metadata: {namespace: shop, name: %s}, spec: {addresses: {allow: [192.0.2.0/24]}, "+
		"targetRefs: [{group: %s, kind: HTTPRoute, name: %s}]}}", name, gatewayGroup, route)
}

func newReplica(t *testing.T) *replica {
	db, err := store.Open(filepath.Join(t.TempDir(), "store"), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	p := &replica{simulated: newSimulated(t), db: db, stop: func() {}}
	t.Cleanup(func() {
		p.stop()
		_ = db.Close()
	})
	p.apply(kindNamespace, "metadata: {name: shop, labels: {team: a}}")
	p.apply(kindNamespace, "metadata: {name: pods}")
	p.apply("GatewayClass", "{metadata: {name: k}, spec: {controllerName: ours}}")
	p.apply("Gateway", "{metadata: {namespace: shop, name: g}, spec: {gatewayClassName: k, listeners: "+
		"[{name: l, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: cert}]}}]}}")
	p.apply("Secret", "metadata: {namespace: shop, name: cert}")
	p.apply("ReferenceGrant", "{metadata: {namespace: pods, name: shop}, spec: {to: [{group: '', kind: Service}], "+
		"from: [{group: "+gatewayGroup+", kind: HTTPRoute, namespace: shop}]}}")
	p.apply("Service", "{metadata: {namespace: pods, name: s}, spec: {ports: [{port: 80, protocol: TCP}]}}")
	for _, name := range []string{"r", "brief"} {
		p.apply("HTTPRoute", routeTo(name, "s"))
		p.apply(access.name, policyFor(name, name))
	}
	p.replacePod()
	p.must(store.Command{Level: &store.LevelCommand{Level: format.Newest}})
	p.restart()
	time.Sleep(2 * time.Second)
	if !p.hasPod() || !p.isProtected(routeRecord) {
		t.Fatalf("a healthy cluster is not served: %v", p.source.Problems())
	}
	return p
}

// Propose implements shard.Proposer for a group of one.
func (p *replica) Propose(_ context.Context, cmd store.Command) (store.Result, error) {
	p.proposing.Lock()
	defer p.proposing.Unlock()
	data, err := store.EncodeCommand(cmd)
	if err != nil {
		return store.Result{}, err
	}
	results, err := p.db.Apply([]store.Entry{{Index: p.db.Applied() + 1, Data: data}})
	if err != nil {
		return store.Result{}, err
	}
	if p.payload(briefRecord) != nil && !p.isProtected(briefRecord) && !p.isProtected(gatewayRecord) {
		p.t.Error("a route is stored without its policy")
	}
	return results[0], nil
}

func (p *replica) must(cmd store.Command) {
	result, err := p.Propose(p.t.Context(), cmd)
	if err != nil || result.Code != "" {
		p.t.Fatalf("%v: %+v", err, result)
	}
}

// restart replaces everything but the store.
func (p *replica) restart() {
	p.stop()
	quiet := slog.New(slog.DiscardHandler)
	src, err := New(kubeclient.Cluster{Name: "c", Connect: p.config(), Logger: quiet, UID: "known"}, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	var served []member.Ref
	for k := range p.records() {
		if k.Kind == record.KindRoute || k.Kind == record.KindGateway || k.Kind == record.KindClass ||
			k.Kind == record.KindPolicy {
			kind, namespace, name := translate.ObjectOf(k)
			served = append(served, member.Ref{Kind: kind, Namespace: namespace, Name: name})
		}
	}
	src.Expect(served)
	session := fmt.Sprint("a@", p.epoch+1)
	manager := shard.NewManager(shard.Config{Session: session, Store: p.db, Proposer: p, Logger: quiet,
		Hears:   func(string) bool { return src.Connected() },
		Request: func(string) func(added, dropped []member.Ref) { return src.Request },
		Doubts:  func(string) map[member.Ref]time.Time { return src.Doubts() },
		Guard:   shard.Guard{Share: 0.5, Min: massLoss},
		Relist:  func(ctx context.Context, _ string, place record.Place) error { return src.Relist(ctx, place) },
		Translate: translate.Config{ControllerNames: []string{"ours"}, Committed: p.payload, KeepSpecs: true,
			Seal: func(plain, _ []byte) ([]byte, error) { return plain, nil }, Version: func([]byte) string { return "v" }}})
	p.assign(session)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { manager.Run(ctx) })
	running.Go(func() {
		err := src.RunMarked(ctx, func(events []member.Event, synced bool, marks record.Marks) {
			manager.ObserveMarked("c", events, synced, marks)
		})
		if err != nil {
			p.t.Error(err)
		}
	})
	p.source, p.manager, p.stop = src, manager, func() { cancel(); running.Wait() }
	synctest.Wait()
}

// assign makes session the owner of the shard and starts a new epoch.
func (p *replica) assign(session string) {
	p.epoch++
	version, _ := p.db.Table()
	p.must(store.Command{Table: &store.TableCommand{Expect: version,
		Shards: []store.Shard{{ID: 1, Cluster: "c", Owner: session, Epoch: p.epoch}}}})
}

func (p *replica) replacePod() {
	p.pods++
	p.apply("EndpointSlice", fmt.Sprintf("{metadata: {namespace: pods, name: s, labels: {kubernetes.io/service-name: "+
		"s}}, addressType: IPv4, ports: [{port: 8080, protocol: TCP}], endpoints: [{addresses: [10.0.%d.1]}]}", p.pods))
}

// hasPod reports whether the store has the newest pod.
func (p *replica) hasPod() bool {
	synctest.Wait()
	return bytes.Contains(p.payload(endpointsRecord), fmt.Appendf(nil, "10.0.%d.1", p.pods))
}

func (p *replica) isProtected(route record.Key) bool { return record.AccessIn(p.payload(route)) != "" }

// payload returns the stored content of a record, or nil.
func (p *replica) payload(k record.Key) []byte {
	r, err := p.db.Get(k)
	if err != nil || r == nil || r.Absent {
		return nil
	}
	return r.Cur.Payload
}

// records returns the stored contents, except those of endpoints.
func (p *replica) records() map[record.Key]string {
	out := map[record.Key]string{}
	err := p.db.ScanNamespaces("c", func(string) bool { return true }, func(r *store.Record) error {
		if !r.Absent && r.Key != endpointsRecord {
			out[r.Key] = string(r.Cur.Payload)
		}
		return nil
	})
	if err != nil {
		p.t.Fatal(err)
	}
	return out
}

// changedSince returns the records of an earlier result of records that have changed or are gone.
func (p *replica) changedSince(before map[record.Key]string) (out []record.Key) {
	now := p.records()
	for k, content := range before {
		if now[k] != content {
			out = append(out, k)
		}
	}
	return out
}

// checkHealthy checks that the newest pod is served, and that nothing is reported or held.
func (p *replica) checkHealthy(when string) {
	p.t.Helper()
	if !p.hasPod() || len(p.source.Problems())+len(p.manager.Problems())+len(p.source.Held()) > 0 {
		p.t.Errorf("%s: the newest pod is served: %t; problems: %v %v; held: %v", when, p.hasPod(),
			p.source.Problems(), p.manager.Problems(), p.source.Held())
	}
}
