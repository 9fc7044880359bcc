// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"fmt"
	"slices"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpproxyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/anypb"

	_ "github.com/fleetgate/fleetgate/translate/assemble" // registers the extensions that Fleetgate configures
	"github.com/fleetgate/fleetgate/xds/resource"
)

// Resource is a resource that a proxy received. Proxies that receive the same bytes share it.
type Resource struct {
	Type          resource.Type
	Name, Version string
	Bytes         []byte // the marshalled message without its Any wrapper

	hash      uint64                      // of name, version and bytes
	refers    [resource.NumTypes][]string // names of other resources, sorted
	malformed string                      // why Envoy rejects every response with this resource; "" = it does not
	rejected  string                      // why Envoy rejects only this resource; "" = it does not
}

// decode parses an entry of a response. It copies what it keeps, because the buffer is reused.
func decode(t resource.Type, entry []byte, re2Program int) *Resource {
	r := &Resource{Type: t, hash: hashOf(entry)}
	var packed []byte
	err := fields(entry, func(n protowire.Number, v []byte) {
		switch n {
		case resourceVersion:
			r.Version = string(v)
		case resourceAny:
			packed = v
		case resourceName:
			r.Name = string(v)
		}
	})
	var any anypb.Any
	if err == nil {
		err = proto.Unmarshal(packed, &any)
	}
	if err != nil {
		r.malformed = err.Error()
		return r
	}
	r.Bytes = any.Value
	if any.TypeUrl != resource.URLs[t] {
		r.malformed = fmt.Sprintf("type URL %s of a resource differs from that of the response, %s", any.TypeUrl,
			resource.URLs[t])
		return r
	}
	message, err := any.UnmarshalNew()
	if err != nil {
		r.malformed = err.Error()
		return r
	}
	c := &check{re2Program: re2Program, refers: &r.refers}
	c.message(message.ProtoReflect())
	r.malformed, r.rejected = c.malformed, c.rejected
	if r.rejected == "" {
		r.rejected = rejection(r.Name, message)
	}
	for i, names := range r.refers {
		slices.Sort(names)
		r.refers[i] = slices.Compact(names)
	}
	return r
}

// check collects references and errors from a message and all nested messages, those packed in an Any included.
type check struct {
	re2Program          int
	refers              *[resource.NumTypes][]string
	malformed, rejected string
}

func (c *check) refer(t resource.Type, name string) {
	if name != "" {
		c.refers[t] = append(c.refers[t], name)
	}
}

func (c *check) message(m protoreflect.Message) {
	c.visit(m.Interface())
	if packed, ok := m.Interface().(*anypb.Any); ok {
		inner, err := packed.UnmarshalNew()
		if err != nil {
			c.reject("Didn't find a registered implementation for type: '%s'", packed.MessageName())
			return
		}
		c.message(inner.ProtoReflect())
		return
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsMap() && f.MapValue().Message() != nil:
			v.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool {
				c.message(v.Message())
				return true
			})
		case f.IsMap() || f.Message() == nil:
		case f.IsList():
			for i := range v.List().Len() {
				c.message(v.List().Get(i).Message())
			}
		default:
			c.message(v.Message())
		}
		return true
	})
}

func (c *check) reject(format string, args ...any) {
	if c.rejected == "" {
		c.rejected = fmt.Sprintf(format, args...)
	}
}

// visit checks one message, without its nested messages.
func (c *check) visit(m proto.Message) {
	switch m := m.(type) {
	case *clusterv3.Cluster:
		if m.GetType() == clusterv3.Cluster_EDS {
			c.refer(resource.Endpoints, endpointsName(m))
		}
	case *listenerv3.Filter:
		if m.GetConfigDiscovery() != nil {
			c.refer(resource.Extension, m.Name)
		}
	case *hcmv3.HttpFilter:
		if m.GetConfigDiscovery() != nil {
			c.refer(resource.Extension, m.Name)
		}
	case *hcmv3.Rds:
		c.refer(resource.Route, m.RouteConfigName)
	case *hcmv3.ScopedRds:
		c.refer(resource.Scope, "*")
	case *routev3.ScopedRouteConfiguration:
		c.refer(resource.Route, m.RouteConfigurationName)
	case *tlsv3.SdsSecretConfig:
		if m.SdsConfig != nil {
			c.refer(resource.Secret, m.Name)
		}
	case *routev3.RouteAction:
		c.refer(resource.Cluster, m.GetCluster())
	case *routev3.RouteAction_RequestMirrorPolicy:
		c.refer(resource.Cluster, m.Cluster)
	case *routev3.WeightedCluster_ClusterWeight:
		c.refer(resource.Cluster, m.Name)
	case *tcpproxyv3.TcpProxy:
		c.refer(resource.Cluster, m.GetCluster())
	case *tcpproxyv3.TcpProxy_WeightedCluster_ClusterWeight:
		c.refer(resource.Cluster, m.Name)
	case *corev3.GrpcService_EnvoyGrpc:
		c.refer(resource.Cluster, m.ClusterName)
	}
	c.regex(m)
	if v, ok := m.(interface{ Validate() error }); ok && c.malformed == "" && root(m) {
		if err := v.Validate(); err != nil {
			c.malformed = "Proto constraint validation failed (" + err.Error() + ")"
		}
	}
}

// root reports whether a message needs its own call of Validate, which covers nested messages but not those packed in
// an Any.
func root(m proto.Message) bool {
	switch m.(type) {
	case *clusterv3.Cluster, *endpointv3.ClusterLoadAssignment, *listenerv3.Listener, *routev3.RouteConfiguration,
		*routev3.ScopedRouteConfiguration, *corev3.TypedExtensionConfig,
		*tlsv3.Secret, *tlsv3.DownstreamTlsContext, *tlsv3.UpstreamTlsContext, *hcmv3.HttpConnectionManager,
		*tcpproxyv3.TcpProxy:
		return true
	}
	return false
}

func endpointsName(c *clusterv3.Cluster) string {
	if name := c.GetEdsClusterConfig().GetServiceName(); name != "" {
		return name
	}
	return c.Name
}
