// SPDX-License-Identifier: Apache-2.0

package xds

import (
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// Proxies keep some deleted resources for the requests and connections that have begun with them.

// longestDrain is how long connections may drain, and so select their routes by a deleted scope. Envoy's default is 10
// minutes. Responses get as long to stream through a deleted front.
const longestDrain = 15 * time.Minute

// retired is a deleted resource that the client still has.
type retired struct {
	seq   uint64 // of its deletion
	since time.Time
}

// hasKept reports whether the client has kept a deleted resource for a time, which begins with the first call.
func (s *stream) hasKept(t resource.Type, it *item, d time.Duration, now time.Time) bool {
	k := itemKey{t, it.id}
	r := s.retired[k]
	if r.seq != it.seq {
		r = retired{it.seq, now}
		s.retired[k] = r
	}
	if end := r.since.Add(d); now.Before(end) {
		s.wakeAt(end)
		return false
	}
	return true
}

// mayRemoveCluster reports whether neither the client's configuration nor its requests need a deleted cluster.
func (s *stream) mayRemoveCluster(it *item, now time.Time) bool {
	const t = resource.Cluster
	if name, front := resource.BehindFront(it.name); front {
		behind := s.table(t).lookup(name)
		return (behind == nil || !s.mayUse(behind.id, now)) && s.hasKept(t, it, longestDrain, now)
	}
	if name, isCopy := strings.CutPrefix(it.name, resource.OverTLS); isCopy {
		return !s.hasDeletedCluster(name)
	}
	global := strings.HasPrefix(it.name, resource.GlobalServerPrefix)
	if s.mayUse(it.id, now) || global && s.lacksGlobalFilter() {
		return false
	}
	// Other clusters go on sending to a deleted east-west Gateway until they learn of the deletion.
	exported := s.fleet.gone && strings.HasSuffix(it.name, "."+resource.ExportDomain)
	if sub := &s.types[t]; (it.lingers || global || exported) && sub.rejected[it.id] == nil {
		sub.acked.remove(it.id) // If the cluster returns, perhaps with TLS, its routes must wait for the new version.
		return s.hasKept(t, it, s.srv.cfg.Linger, now)
	}
	return true
}

// hasDeletedCluster reports whether the client still has a cluster that has been deleted.
func (s *stream) hasDeletedCluster(name string) bool {
	c := s.table(resource.Cluster).lookup(name)
	return c != nil && !c.exists() && s.types[resource.Cluster].present.has(c.id)
}

// lacksGlobalFilter reports whether the client may be running earlier global policies.
func (s *stream) lacksGlobalFilter() bool {
	global := s.table(resource.Extension).lookup(resource.GlobalExtension)
	return global != nil && global.exists() && s.lacksExtension(global)
}

func isFront(cluster string) bool {
	_, front := resource.BehindFront(cluster)
	return front
}
