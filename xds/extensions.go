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

// The filter chains of tenants name their connection managers, which a proxy requests as resource.Extension. It is
// never told that one does not exist: Envoy would drop the connection manager of connections that still drain. It
// unsubscribes when they have ended. A chain must wait for its Extension without a timeout: if Envoy 1.40 gets it only
// after the listener is in service, it never requests the routes, or crashes if that listener has been replaced since.
//
// Replicas of earlier releases say of every Extension that it does not exist, and during an upgrade a proxy may move
// between old and new ones. So a proxy with an earlier bootstrap, or with listeners from an earlier replica, is served
// listeners with the Extensions inlined for as long as it runs. The versions that it reports show which it has.

// DirectoryHeader is the header by which a proxy says that its bootstrap allows internal listeners, and sets
// resource.DirectoryKey. Only such a proxy is served directories, and listeners that name Extensions.
const DirectoryHeader = "fleetgate-directory"

// extendedVersion is the prefix of the versions of listeners whose Extensions are not inlined.
const extendedVersion = "ecds-"

const connectionManager = "envoy.filters.network.http_connection_manager"

func hasDirectories(g grpc.ServerStream) bool {
	return len(metadata.ValueFromIncomingContext(g.Context(), DirectoryHeader)) > 0
}

// chooseExtensions decides whether a client is served directories, and listeners that name Extensions. It replaces the
// versions that the client reported by those under which the fleet knows them.
func (s *stream) chooseExtensions(reported []nameVersion) {
	s.directories = hasDirectories(s.grpc)
	s.extended = len(reported) == 0 && s.directories
	for i, nv := range reported {
		if version, ok := strings.CutPrefix(nv.version, extendedVersion); ok {
			reported[i].version, s.extended = version, true
		}
	}
}

// isHidden reports whether a resource is a listener that the client would reject, because it is internal, or a
// certificate, which an agent does not need.
func (s *stream) isHidden(t resource.Type, it *item) bool {
	if s.agentOf != nil {
		return !resource.IsCredentials(it.name)
	}
	return t == resource.Listener && !s.directories && resource.IsDirectory(it.name)
}

// inline returns a marshalled Listener with the Extensions in place of the filters that name them.
func (f *fleet) inline(listener []byte) []byte {
	var l listenerv3.Listener
	if proto.Unmarshal(listener, &l) != nil {
		return listener // the client rejects it, and says why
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
		return listener // not expected: it was just unmarshalled
	}
	return out
}

// inlineFilter replaces a filter by the Extension that it names, and reports whether there is one. If there is none,
// the listener is outdated, and the next one is already due.
func (f *fleet) inlineFilter(filter *listenerv3.Filter) bool {
	f.mu.RLock()
	it := f.tables[resource.Extension].lookup(filter.Name)
	f.mu.RUnlock()
	var extension corev3.TypedExtensionConfig
	if it == nil || !it.exists() || proto.Unmarshal([]byte(it.message()), &extension) != nil {
		return false
	}
	filter.Name = connectionManager
	filter.ConfigType = &listenerv3.Filter_TypedConfig{TypedConfig: extension.TypedConfig}
	return true
}

// globalEntry returns an entry of resource.GlobalExtension that differs from the last one which the client has got, on
// any stream. Envoy 1.40 ACKs an Extension that equals the one it has just rejected, and would count as running that.
func (s *stream) globalEntry(it *item) mem.BufferSlice {
	last := s.lastGlobal
	s.lastGlobal = it.version
	if last == "" || last == it.version {
		return stamped(it.entry)
	}
	return it.entry
}

// stamped returns an entry with random text for its first resource.Stamp, and shares all other bytes.
func stamped(entry mem.BufferSlice) mem.BufferSlice {
	for i, b := range entry {
		if before, after, ok := bytes.Cut(b.ReadOnlyData(), []byte(resource.Stamp)); ok {
			return slices.Concat(entry[:i], mem.BufferSlice{mem.SliceBuffer(before),
				mem.SliceBuffer(rand.Text()[:len(resource.Stamp)]), mem.SliceBuffer(after)}, entry[i+1:])
		}
	}
	return entry
}
