package xds

import (
	"sync"

	"google.golang.org/grpc/mem"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// variant says how listeners are adapted on their way to a client.
type variant struct {
	widened  bool // the listeners accept both address families (families.go)
	extended bool // the listeners name their Extensions; otherwise these are inlined (extensions.go)
}

// listener is what an item has in addition if it is a listener, in any form.
type listener struct {
	chains int // as in resource.Resource

	mu     sync.Mutex
	frames map[variant]mem.BufferSlice // each is built once, for the first client that needs it
}

// newListener returns nil if the resource is no listener.
func newListener(r resource.Resource) *listener {
	if resource.URLs[r.Type] != resource.URLs[resource.Listener] {
		return nil
	}
	return &listener{chains: r.Chains, frames: map[variant]mem.BufferSlice{}}
}

// entry returns the frame of a resource for this client. The caller must not hold the fleet's lock.
func (s *stream) entry(t resource.Type, it *item) mem.BufferSlice {
	if it.hinted {
		return s.nearby(it)
	}
	if t == resource.Extension && it.name == resource.GlobalExtension {
		return s.globalEntry(it)
	}
	if t != resource.Listener {
		return it.entry
	}
	l := it.listener
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.frames[s.variant] == nil {
		l.frames[s.variant] = s.fleet.adapt(it, s.variant)
	}
	return l.frames[s.variant]
}

// adapt returns the frame of a variant of a listener.
func (f *fleet) adapt(it *item, v variant) mem.BufferSlice {
	message := it.message()
	r := resource.Resource{Name: it.name, Version: it.version, Bytes: [][]byte{[]byte(message)}}
	if v.extended {
		r.Version = extendedVersion + r.Version
	} else {
		r.Bytes[0] = f.inline(r.Bytes[0])
	}
	if v.widened {
		r.Version = widenedVersion + r.Version
		if nested(message, listenerAddress, addressSocket, socketHost) == "0.0.0.0" {
			r.Bytes = append(r.Bytes, bothFamilies)
		}
	}
	return frameEntry(resource.Listener, r)
}

// message returns the marshalled resource, without its frame.
func (i *item) message() string {
	return nested(string(i.entry.Materialize()), responseResources, resourceBody, anyValue)
}
