// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"fmt"

	inferencev1 "sigs.k8s.io/gateway-api-inference-extension/api/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/record"
)

// An annotation exports an InferencePool to the routes of all member clusters, which name it as an InferencePoolImport.
// As for a ServiceImport, no object of that kind is needed. An exported pool has a second record, which assembly treats
// like the export of a Service with one port.

// poolExportKey returns the key of the export record that a pool may have.
func (c *Compiler) poolExportKey(namespace, pool string) record.Key {
	return record.Key{Cluster: c.cfg.Cluster, Namespace: namespace, Kind: record.KindExport,
		Name: backendref.Target(record.InferencePool, pool)}
}

// entrance returns the east-west Gateway through which a pool is exported, or nil.
func (f *poolFact) entrance(v *view) *record.Entrance {
	e := v.entranceOfExport(v.c.poolExportKey(f.object.Namespace, f.object.Name))
	if e != nil && len(e.Addresses) == 0 && v.c.cfg.AssumePods {
		e.Addresses, e.Pending = []string{assumedAddress}, false
	}
	return e
}

// checkExport returns why a pool is not exported although it asks for that, or nil.
func (f *poolFact) checkExport(v *view) *record.Problem {
	p := record.Problem{Condition: string(inferencev1.InferencePoolConditionExported), Rule: -1,
		Reason: string(inferencev1.InferencePoolReasonNotSupported)}
	switch _, invalid := f.pods(); {
	case f.export == "":
		return nil
	case f.export != record.ExportToClusterSet:
		p.Message = fmt.Sprintf("the annotation %s has the value %.63q: write %s", record.AnnotationExport, f.export,
			record.ExportToClusterSet)
	case invalid != nil:
		p.Message = invalid.Message
	case !v.c.cfg.AssumeEastWest && f.entrance(v) == nil:
		p.Message = "the cluster has no east-west Gateway, which would ask the pool's picker: create a Gateway with the " +
			"protocol " + EastWest + " in namespace " + SystemNamespace
	default:
		return nil
	}
	return &p
}

// pendingExport returns a problem if no request can reach an exported pool yet, or nil.
func (f *poolFact) pendingExport(v *view) *record.Problem {
	if f.export == "" || v.c.cfg.AssumeEastWest {
		return nil
	}
	p := record.Problem{Condition: string(inferencev1.InferencePoolConditionExported), Rule: -1, Reason: "Pending"}
	switch e := f.entrance(v); {
	case !v.c.cfg.Allows(format.Processing):
		p.Message = msgUpgradeUnfinished
	case e != nil && (e.Pending || len(e.Addresses) == 0):
		p.Message = fmt.Sprintf("the east-west Gateway %s/%s is not programmed or has no address: see its status",
			e.Gateway.Namespace, e.Gateway.Name)
	default:
		return nil
	}
	return &p
}

// compilePoolExport compiles the export of an InferencePool. There is no record unless the pool is exported.
func compilePoolExport(v *view, k record.Key) compiled {
	f := fact[poolFact](v, record.InferencePool, k.Namespace, objectOf(k).name)
	if f.export == "" || !v.c.cfg.Allows(format.Processing) || f.checkExport(v) != nil {
		return compiled{}
	}
	backend := v.key(record.KindBackend, k.Namespace,
		backendName(backendref.InferencePool, f.object.Name, 0, consumerAuto).String())
	out := record.Export{Object: f.object, Created: f.created, Entrance: f.entrance(v), Pool: &record.PoolExport{},
		Ports: []record.ExportedPort{{Protocol: "TCP", HTTP2: f.speaksHTTP2(), Backend: &backend}}}
	out.OtherEntrances = v.otherEntrances(k, out.Entrance)
	var asked *envoy.Picker
	if p := f.picker(v); p != nil {
		out.Pool.Picker, asked = &p.key, &p.Picker
	}
	out.Pool.Host = mustBytes(envoy.PoolHost(envoy.PoolExportName(k.Namespace, f.object.Name),
		record.ClusterName(backend), asked))
	return compiled{value: out, refs: refsOfExport(out)}
}
