package envoy

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	previousprioritiesv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/priority/previous_priorities/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// The cluster of a ServiceImport has an endpoint group for each member cluster: those of the proxy's own cluster with
// priority 0, all others with priority 1. Envoy uses the others if there are no endpoints with priority 0, or if it has
// ejected them.

// OtherPriority makes a retry use endpoints with another priority than the previous attempts, if there are any.
var OtherPriority = &routev3.RetryPolicy_RetryPriority{
	Name: "envoy.retry_priorities.previous_priorities",
	ConfigType: &routev3.RetryPolicy_RetryPriority_TypedConfig{TypedConfig: mustAny(
		&previousprioritiesv3.PreviousPrioritiesConfig{UpdateFrequency: 1})},
}

// FailOver returns the policy that sends a request to another cluster if it was not sent, or, if unanswered is true,
// whenever there was no response.
func FailOver(unanswered bool) *routev3.RetryPolicy {
	on := unsentFailures
	if unanswered {
		on = "connect-failure,reset"
	}
	p := &routev3.RetryPolicy{RetryOn: on, NumRetries: wrapperspb.UInt32(2), RetryPriority: OtherPriority,
		RetryHostPredicate: avoidFailedHosts, HostSelectionRetryMaxAttempts: hostAttempts}
	RetryElsewhere(p, unanswered)
	return p
}

// Field numbers in Locality and LocalityLbEndpoints; TestImportAssignment checks them against the protos.
const localityRegion, localityPriority = 1, 5

// ImportMember holds the endpoints that one member cluster contributes to a ServiceImport.
type ImportMember struct {
	Cluster    string
	Name       string // distinguishes the member; see addMember
	Own        bool   // the proxies run in the same cluster
	TLS        bool   // a transport socket of that name says how to speak with the endpoints
	Assignment []byte // marshalled ClusterLoadAssignment
	Drained    int    // percentage of its requests that other members take, if they can; see tiers.go
	NotReady   int    // number of its pods that Assignment lacks because they are not ready
}

// locality returns a group of the member's endpoints as a LocalityLbEndpoints.
func (m ImportMember) locality(group []byte, priority int) []byte {
	b := appendBytes(nil, localityLocality, appendBytes(nil, localityRegion, m.Cluster))
	b = append(b, group...)
	b = appendBytes(b, localityMetadata, partMetadata(m.Name))
	if priority > 0 {
		b = protowire.AppendVarint(protowire.AppendTag(b, localityPriority, protowire.VarintType), uint64(priority))
	}
	return b
}

// marked returns a group of the member's endpoints as a stream cluster needs it.
func (m ImportMember) marked(group []byte) []byte {
	if m.TLS {
		return markEndpoints(group, m.Name)
	}
	return group
}

// ImportAssignment returns the load assignment of a ServiceImport, spliced from those of its members. If the proxy's
// own cluster is not a member, the others have priority 0, which Envoy requires to exist.
func ImportAssignment(name string, members []ImportMember) []byte {
	if tiers := tiersOf(members); tiers != nil {
		return assignmentForRetries(name, tiers)
	}
	own := false
	for _, m := range members {
		own = own || m.Own
	}
	out := appendBytes(nil, assignmentName, name)
	for _, m := range members {
		group, _ := endpointGroup(m.Assignment)
		if len(group) == 0 && !m.Own {
			continue
		}
		priority := 0
		if own && !m.Own {
			priority = 1
		}
		out = appendBytes(out, assignmentEndpoints, m.locality(group, priority))
	}
	return out
}

// HashedImportAssignment is like ImportAssignment, for a cluster that chooses endpoints by consistent hashing. That
// load balancer never chooses a degraded endpoint, and keeps a retry in the same priority. So the completely drained
// members keep the last priority.
func HashedImportAssignment(name string, members []ImportMember) []byte {
	if tiers := tiersOf(members); tiers != nil {
		return tieredAssignment(name, tiers)
	}
	return ImportAssignment(name, members)
}

// Field numbers in LocalityLbEndpoints and LbEndpoint; TestStreamOfImport checks them against the protos.
const localityEndpoints, endpointMetadata = 2, 3

// StreamOfImport returns the load assignment of a ServiceImport as a part of a stream cluster (see StreamPart): the
// endpoints of the proxy's own cluster or, if there are none or Envoy has ejected them all, those of all other
// clusters. Priorities cannot express this, because the weights of a stream cluster apply only within one priority. So
// the endpoints of other clusters are marked as degraded.
func StreamOfImport(members []ImportMember) []byte {
	if tiers := tiersOf(members); tiers != nil {
		return tieredStream(tiers)
	}
	local := slices.ContainsFunc(members, func(m ImportMember) bool { return m.Own && HasEndpoints(m.Assignment) })
	var all, policy []byte
	for _, m := range members {
		group, _ := endpointGroup(m.Assignment)
		if local && !m.Own && len(group) > 0 {
			group, policy = m.degradedEndpoints(), degradedLast
		}
		all = append(all, m.marked(group)...)
	}
	return append(appendBytes(nil, assignmentEndpoints, all), policy...)
}

// markEndpoints adds metadata to each endpoint of a group, by which addMember recognizes it.
func markEndpoints(group []byte, name string) (out []byte) {
	metadata := appendBytes(nil, endpointMetadata, partMetadata(name))
	for rest := group; len(rest) > 0; {
		number, _, n := protowire.ConsumeTag(rest)
		endpoint, size := protowire.ConsumeBytes(rest[max(n, 0):])
		if n < 0 || size < 0 || number != localityEndpoints {
			return out // not expected: LoadAssignment made the group
		}
		out = appendBytes(out, localityEndpoints, slices.Concat(endpoint, metadata))
		rest = rest[n+size:]
	}
	return out
}
