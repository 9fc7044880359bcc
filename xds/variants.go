package xds

import (
	"sync"

	"google.golang.org/grpc/mem"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// variant says how listeners are adapted before they are sent to a client.
type variant struct {
	dualStack bool // the listeners accept both address families (families.go)
	usesECDS  bool // the listeners refer to Extensions instead of inlining them (extensions.go)

	limitsUnsent bool // the listeners for TCP keep little unsent data in the kernel (unsent.go)
}

// listener holds the state that an item needs only if it is an Envoy listener. forms.go describes the forms that a
// listener can take.
type listener struct {
	filterChains int // the number of filter chains, as in resource.Resource

	mu sync.Mutex
	// the encoded listener in each variant, built when the first client needs it
	encodedVariants map[variant]mem.BufferSlice
}

// newListener returns the listener state for a resource, or nil if the resource is not a listener.
func newListener(r resource.Resource) *listener {
	if resource.URLs[r.Type] != resource.URLs[resource.Listener] {
		return nil
	}
	return &listener{filterChains: r.Chains, encodedVariants: map[variant]mem.BufferSlice{}}
}

// entry returns the encoded resource to send to this client. The caller must not hold the fleet's lock.
func (s *stream) entry(t resource.Type, it *item) mem.BufferSlice {
	if it.hinted {
		return s.prioritizedEntry(it)
	}
	if t == resource.Extension && it.name == resource.GlobalExtension {
		return s.globalExtensionEntry(it)
	}
	if t == resource.Secret && s.mayHaveRejected && s.agentOf == nil {
		return restamped(it)
	}
	if t != resource.Listener {
		return it.entry
	}
	l := it.listener
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.encodedVariants[s.variant] == nil {
		l.encodedVariants[s.variant] = s.fleet.buildVariant(it, s.variant)
	}
	return l.encodedVariants[s.variant]
}

// buildVariant returns the encoded entry for one variant of a listener.
func (f *fleet) buildVariant(it *item, v variant) mem.BufferSlice {
	message := it.marshalledResource()
	r := resource.Resource{Name: it.name, Version: it.version, Bytes: [][]byte{[]byte(message)}}
	if v.usesECDS {
		r.Version = ecdsVersionPrefix + r.Version
	} else {
		r.Bytes[0] = f.inlineExtensions(r.Bytes[0])
	}
	if v.dualStack {
		r.Version = dualStackVersionPrefix + r.Version
		if nestedField(message, listenerAddressField, addressSocketField, socketHostField) == "0.0.0.0" {
			r.Bytes = append(r.Bytes, dualStackPatch)
		}
	}
	if v.limitsUnsent {
		r.Version = unsentVersionPrefix + r.Version
		if nestedField(message, listenerKeepaliveField) != "" {
			r.Bytes = append(r.Bytes, unsentPatch)
		}
	}
	return frameEntry(resource.Listener, r)
}

// marshalledResource returns the marshalled resource, without the Resource and Any messages that wrap it.
func (i *item) marshalledResource() string {
	return nestedField(string(i.entry.Materialize()), responseResources, resourceBodyField, anyValueField)
}
