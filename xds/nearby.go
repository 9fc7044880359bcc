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

// A fleet has one version of each load assignment, whose endpoints may have topology hints (resource.HintPrefix). When
// the assignment is sent to a proxy that has reported its node or zone, the endpoints for other nodes or zones get a
// lower priority. They are not dropped, so that they can take over from unhealthy endpoints, and keep serving sessions
// that began at another proxy. Envoy's own zone-aware routing does not know about nodes, and works neither with hashing
// nor with the weights of L4 routes.
//
// The adapted assignment keeps the fleet's version string. That is safe because a proxy never changes its node or zone,
// so one version always means the same bytes for it.

// The headers by which a proxy says where it runs.
const zoneHeader, nodeHeader = "fleetgate-zone", "fleetgate-node"

// Protobuf field numbers in ClusterLoadAssignment, LocalityLbEndpoints (a group) and a map entry.
const assignmentGroupsField, groupEndpointsField, groupPriorityField, mapKeyField = 2, 2, 5, 1

// hasHints reports whether a resource is a load assignment that may have hints.
func hasHints(r resource.Resource) bool {
	return r.Type == resource.Endpoints && slices.ContainsFunc(r.Bytes,
		func(piece []byte) bool { return bytes.Contains(piece, []byte(resource.HintPrefix)) })
}

// placeOf returns the node or zone name that a client sends in the given gRPC header, made safe to show in a Report. It
// returns "" if the header is missing.
func placeOf(g grpc.ServerStream, header string) string {
	values := metadata.ValueFromIncomingContext(g.Context(), header)
	if len(values) == 0 {
		return ""
	}
	return printable(values[0][:min(len(values[0]), 253)]) // the maximum length of a node name
}

// clientTopologyHints returns the marshalled hints for this client's node and zone, in order of preference.
func (s *stream) clientTopologyHints() (out []string) {
	if node := metadata.ValueFromIncomingContext(s.grpc.Context(), nodeHeader); len(node) > 0 {
		out = append(out, string(appendString(nil, mapKeyField, resource.NodeHint(s.id.Cluster, node[0]))))
	}
	if zone := metadata.ValueFromIncomingContext(s.grpc.Context(), zoneHeader); len(zone) > 0 {
		out = append(out, string(appendString(nil, mapKeyField, resource.ZoneHint(s.id.Cluster, zone[0]))))
	}
	return out
}

// prioritizedEntry returns a load assignment, encoded for an xDS response to this client. Endpoints whose topology
// hints name the client's node or zone get a higher priority than the others.
func (s *stream) prioritizedEntry(it *item) mem.BufferSlice {
	own, message := s.clientTopologyHints(), it.marshalledResource()
	if firstHintIn(message, own) == "" {
		return it.entry
	}
	var out []byte
	eachField(message, func(number protowire.Number, whole, content []byte) {
		if number == assignmentGroupsField {
			out = appendPrioritizedGroups(out, string(content), firstHintIn(string(content), own))
		} else {
			out = append(out, whole...)
		}
	})
	return frameEntry(resource.Endpoints, resource.Resource{Name: it.name, Version: it.version, Bytes: [][]byte{out}})
}

// firstHintIn returns the first of the hints that a marshalled message contains, or "" if it contains none.
func firstHintIn(marshalled string, hints []string) string {
	if at := slices.IndexFunc(hints, func(hint string) bool { return strings.Contains(marshalled, hint) }); at >= 0 {
		return hints[at]
	}
	return ""
}

// appendPrioritizedGroups appends a marshalled LocalityLbEndpoints to a load assignment. If hint is not empty, it
// splits the group in two: endpoints with the hint keep priority 0, and the others get priority 1. Only groups with
// priority 0 have hints for this client. Groups with a higher priority number belong to other member clusters, and
// their number is increased by one to make room.
func appendPrioritizedGroups(out []byte, group, hint string) []byte {
	var common, near, far []byte
	priority := uint64(0)
	eachField(group, func(number protowire.Number, whole, content []byte) {
		switch {
		case number == groupPriorityField:
			priority, _ = protowire.ConsumeVarint(content)
			priority++
		case number != groupEndpointsField:
			common = append(common, whole...)
		case bytes.Contains(content, []byte(hint)):
			near = append(near, whole...)
		default:
			far = append(far, whole...)
		}
	})
	add := func(endpoints []byte, priority uint64) {
		last := protowire.AppendVarint(protowire.AppendTag(nil, groupPriorityField, protowire.VarintType), priority)
		out = appendString(out, assignmentGroupsField, string(slices.Concat(common, endpoints, last)))
	}
	add(near, priority)
	if hint != "" { // Add the group even if it is empty, because priorities must have no gaps.
		add(far, priority+1)
	}
	return out
}

// eachField calls f for each field of a well-formed message, with the field's whole encoding and with its value alone.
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
