package xds

import (
	"bytes"
	"crypto/rand"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// Tenants' filter chains refer to their HTTP connection managers by name, and a proxy requests each one over ECDS as a
// resource.Extension. The proxy is never told that an Extension does not exist, because Envoy would drop the connection
// manager of connections that are still draining. Envoy unsubscribes once those connections have ended.
//
// A filter chain must wait for its Extension without a timeout. If Envoy 1.40 receives the Extension after the listener
// is in service, it never requests the routes, or it crashes if the listener has been replaced in the meantime.
//
// Replicas of earlier releases report every Extension as nonexistent, and during an upgrade a proxy may move between
// old and new replicas. So a proxy with an older bootstrap, or with listeners from an older replica, gets listeners
// with inlined Extensions for as long as it runs. The listener versions that a proxy reports have ecdsVersionPrefix if
// its Extensions are not inlined.

// DirectoryHeader is the header by which a proxy announces that its bootstrap allows internal listeners and sets
// resource.DirectoryKey. Only such a proxy is served the resources for which resource.IsDirectory is true, and
// listeners that refer to Extensions instead of inlining them.
const DirectoryHeader = "fleetgate-directory"

// ecdsVersionPrefix is the version prefix of listeners whose Extensions are not inlined.
const ecdsVersionPrefix = "ecds-"

const connectionManagerFilterName = "envoy.filters.network.http_connection_manager"

func supportsDirectories(g grpc.ServerStream) bool {
	return len(metadata.ValueFromIncomingContext(g.Context(), DirectoryHeader)) > 0
}

// chooseExtensions decides whether a client's listeners refer to Extensions over ECDS or inline them, and whether it is
// served the resources for which resource.IsDirectory is true. It removes ecdsVersionPrefix from the listener versions
// that the client has reported, so that they can be compared with the fleet's versions.
func (s *stream) chooseExtensions(reported []nameVersion) {
	s.directories = supportsDirectories(s.grpc)
	s.usesECDS = len(reported) == 0 && s.directories
	for i, nv := range reported {
		if version, ok := strings.CutPrefix(nv.version, ecdsVersionPrefix); ok {
			reported[i].version, s.usesECDS = version, true
		}
	}
}

// isHidden reports whether a resource is withheld from this client. A proxy does not get internal listeners unless its
// bootstrap allows them. An agent gets only credentials, because it does not need certificates.
func (s *stream) isHidden(t resource.Type, it *item) bool {
	if s.agentOf != nil {
		return !resource.IsCredentials(it.name)
	}
	return t == resource.Listener && !s.directories && resource.IsDirectory(it.name)
}

// inlineExtensions returns a marshalled Listener in which each filter that refers to an Extension is replaced by that
// Extension.
func (f *fleet) inlineExtensions(listener []byte) []byte {
	var l listenerv3.Listener
	if proto.Unmarshal(listener, &l) != nil {
		return listener // The client rejects the listener and reports the reason.
	}
	changed := false
	for _, chain := range l.FilterChains {
		for _, filter := range chain.Filters {
			changed = filter.GetConfigDiscovery() != nil && f.inlineFilter(filter) || changed
		}
	}
	if !changed {
		return listener
	}
	out, err := proto.MarshalOptions{Deterministic: true}.Marshal(&l)
	if err != nil {
		return listener // This is not expected, because the listener was just unmarshalled.
	}
	return out
}

// inlineFilter replaces a filter with the Extension that it refers to, and reports whether the Extension exists. If the
// Extension does not exist, the listener is outdated, and the listener's next version is already waiting to be sent.
func (f *fleet) inlineFilter(filter *listenerv3.Filter) bool {
	f.mu.RLock()
	it := f.tables[resource.Extension].lookup(filter.Name)
	f.mu.RUnlock()
	var extension corev3.TypedExtensionConfig
	if it == nil || !it.exists() || proto.Unmarshal([]byte(it.marshalledResource()), &extension) != nil {
		return false
	}
	filter.Name = connectionManagerFilterName
	filter.ConfigType = &listenerv3.Filter_TypedConfig{TypedConfig: extension.TypedConfig}
	return true
}

// globalExtensionEntry returns the encoded resource.GlobalExtension to send to the client. It ensures that the bytes
// differ from those that the client last received, even on an earlier stream. If Envoy 1.40 rejects an Extension and
// then receives the same bytes again, it ACKs them without applying them. This replica would then wrongly believe that
// the client runs the Extension.
func (s *stream) globalExtensionEntry(it *item) mem.BufferSlice {
	last := s.lastGlobal
	s.lastGlobal = it.version
	if last == "" || last == it.version {
		return withRandomStamp(it.entry)
	}
	return it.entry
}

// withRandomStamp returns a copy of an encoded resource in which random text replaces the first occurrence of the
// placeholder resource.Stamp. The copy shares all other bytes with the original.
func withRandomStamp(entry mem.BufferSlice) mem.BufferSlice {
	for i, b := range entry {
		if before, after, ok := bytes.Cut(b.ReadOnlyData(), []byte(resource.Stamp)); ok {
			return slices.Concat(entry[:i], mem.BufferSlice{mem.SliceBuffer(before),
				mem.SliceBuffer(rand.Text()[:len(resource.Stamp)]), mem.SliceBuffer(after)}, entry[i+1:])
		}
	}
	return entry
}
