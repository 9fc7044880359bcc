// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"bytes"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestEndpointsStayWhileAPortIsRenamed checks that endpoints stay however long the slices take to follow, and track the
// pods again afterwards.
func TestEndpointsStayWhileAPortIsRenamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSingle(t)
		for _, cmd := range []store.Command{{Level: &store.LevelCommand{Level: format.Newest}},
			{Table: &store.TableCommand{Shards: []store.Shard{{ID: 1, Cluster: "c", Owner: "a@1", Epoch: 1}}}}} {
			if res, err := s.Propose(t.Context(), cmd); err != nil || res.Code != "" {
				t.Fatalf("%v: %+v", err, res)
			}
		}
		m := NewManager(Config{Session: "a@1", Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler),
			Translate: testCompiler, SlicesFollow: func(string) bool { return true }})
		defer start(t.Context(), m.Run)()
		objects := func(name, address string) []event.Event {
			out := backend(address)
			service, slice := out[0].Object.(*corev1.Service), out[2].Object.(*discoveryv1.EndpointSlice)
			service.Spec.Selector = map[string]string{"app": "s"}
			service.Spec.Ports = append(service.Spec.Ports, corev1.ServicePort{Name: name + "-admin", Port: 81})
			slice.Ports = append(slice.Ports, discoveryv1.EndpointPort{Name: new(name + "-admin"), Port: new(int32(8081))})
			service.Spec.Ports[0].Name, slice.Ports[0].Name = name, &name
			slice.Labels[discoveryv1.LabelManagedBy] = "endpointslice-controller.k8s.io"
			return out
		}
		leadsTo := func(address string, events []event.Event) {
			t.Helper()
			m.Observe("c", events, true)
			time.Sleep(time.Hour)
			r, err := s.db.Get(store.Key{Cluster: "c", Namespace: "n", Kind: record.KindEndpoints, Name: "s/80/auto"})
			if err != nil || r == nil || !bytes.Contains(r.Cur.Payload, []byte(address)) {
				t.Fatalf("the endpoints lack %s: %+v, %v", address, r, err)
			}
		}
		leadsTo("10.0.0.1", slices.Concat(objects("web", "10.0.0.1"), https()))
		leadsTo("10.0.0.1", objects("http", "")[:1])
		leadsTo("10.0.0.2", objects("http", "10.0.0.2")[2:])
	})
}
