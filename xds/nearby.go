package xds

import (
	"bytes"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// A fleet has one version of each load assignment, in which endpoints may have hints (resource.HintPrefix). On its way
// to a proxy that has said where it runs, the endpoints for other places get a lower priority. They are not dropped, so
// that they take over from unhealthy ones, and keep the sessions that began at another proxy. Envoy's own zone-aware
// routing knows no nodes, and works neither with hashing nor with the weights of streams.
//
// The version stays the same, because a proxy does not move.

// The headers by which a proxy says where it runs.
const zoneHeader, nodeHeader = "fleetgate-zone", "fleetgate-node"

// Field numbers of ClusterLoadAssignment, LocalityLbEndpoints, and an entry of a map.
const assignmentGroups, groupEndpoints, groupPriority, entryKey = 2, 2, 5, 1

// hasHints reports whether a resource is a load assignment that may have hints.
func hasHints(r resource.Resource) bool {
	return r.Type == resource.Endpoints && slices.ContainsFunc(r.Bytes,
		func(piece []byte) bool { return bytes.Contains(piece, []byte(resource.HintPrefix)) })
}

// placeOf returns the node or the zone that a client states in a header, for its Report.
func placeOf(g grpc.ServerStream, header string) string {
	values := metadata.ValueFromIncomingContext(g.Context(), header)
	if len(values) == 0 {
		return ""
	}
	return printable(values[0][:min(len(values[0]), 253)]) // the longest name of a node
}

// ownHints returns the marshalled hints for this client, the preferred one first.
func (s *stream) ownHints() (out []string) {
	if node := metadata.ValueFromIncomingContext(s.grpc.Context(), nodeHeader); len(node) > 0 {
		out = append(out, string(appendString(nil, entryKey, resource.NodeHint(s.id.Cluster, node[0]))))
	}
	if zone := metadata.ValueFromIncomingContext(s.grpc.Context(), zoneHeader); len(zone) > 0 {
		out = append(out, string(appendString(nil, entryKey, resource.ZoneHint(s.id.Cluster, zone[0]))))
	}
	return out
}

// nearby returns the frame of a load assignment with hints for this client.
func (s *stream) nearby(it *item) mem.BufferSlice {
	own, message := s.ownHints(), it.message()
	if firstIn(message, own) == "" {
		return it.entry
	}
	var out []byte
	eachField(message, func(number protowire.Number, whole, content []byte) {
		if number == assignmentGroups {
			out = appendGroups(out, string(content), firstIn(string(content), own))
		} else {
			out = append(out, whole...)
		}
	})
	return frameEntry(resource.Endpoints, resource.Resource{Name: it.name, Version: it.version, Bytes: [][]byte{out}})
}

// firstIn returns the first hint that a marshalled message contains, "" = none.
func firstIn(marshalled string, hints []string) string {
	if at := slices.IndexFunc(hints, func(hint string) bool { return strings.Contains(marshalled, hint) }); at >= 0 {
		return hints[at]
	}
	return ""
}

// appendGroups appends a group of endpoints to a load assignment. Those without the hint move to a copy of the group
// with priority 1. Only groups with priority 0 have such hints; those of other clusters make room.
func appendGroups(out []byte, group, hint string) []byte {
	var common, near, far []byte
	priority := uint64(0)
	eachField(group, func(number protowire.Number, whole, content []byte) {
		switch {
		case number == groupPriority:
			priority, _ = protowire.ConsumeVarint(content)
			priority++
		case number != groupEndpoints:
			common = append(common, whole...)
		case bytes.Contains(content, []byte(hint)):
			near = append(near, whole...)
		default:
			far = append(far, whole...)
		}
	})
	add := func(endpoints []byte, priority uint64) {
		last := protowire.AppendVarint(protowire.AppendTag(nil, groupPriority, protowire.VarintType), priority)
		out = appendString(out, assignmentGroups, string(slices.Concat(common, endpoints, last)))
	}
	add(near, priority)
	if hint != "" { // even if it is empty: priorities must have no gap
		add(far, priority+1)
	}
	return out
}

// eachField calls f with each field of a well-formed message, and with its value.
func eachField(message string, f func(number protowire.Number, whole, content []byte)) {
	for rest := []byte(message); len(rest) > 0; {
		number, kind, size := protowire.ConsumeField(rest)
		if size < 0 {
			return
		}
		content := rest[protowire.SizeTag(number):size]
		if kind == protowire.BytesType {
			content, _ = protowire.ConsumeBytes(content)
		}
		f(number, rest[:size], content)
		rest = rest[size:]
	}
}
