// SPDX-License-Identifier: Apache-2.0

package xds

import (
	"strings"
	"testing"
	"testing/synctest"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestAProxyKeepsItsSocketOptions: if the options changed, Envoy would replace its sockets.
func TestAProxyKeepsItsSocketOptions(t *testing.T) {
	for name, c := range map[string]struct {
		level    int
		held     map[string]string
		udp      bool
		prefixed bool
	}{
		"starting":                   {level: format.UnsentLimit, prefixed: true},
		"starting with UDP":          {level: format.UnsentLimit, udp: true, prefixed: true},
		"starting during an upgrade": {level: format.UnsentLimit - 1},
		"started during an upgrade":  {level: format.UnsentLimit, held: map[string]string{"l": "0"}},
		"reconnected":                {held: map[string]string{"l": unsentVersionPrefix + "0"}, prefixed: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, l := plainServer(Config{Gate: true, Level: func() int { return c.level }}), &listenerv3.Listener{Name: "l"}
			if !c.udp {
				l.TcpKeepalive = &corev3.TcpKeepalive{KeepaliveProbes: wrapperspb.UInt32(3)}
			}
			b, _ := proto.Marshal(l)
			put(s, 1, resource.Resource{Type: resource.Listener, Name: "l", Version: "1", Bytes: [][]byte{b}})
			p := &peerOf{t, newPipe()}
			p.ctx = metadata.NewIncomingContext(p.ctx, metadata.Pairs(unsentHeader, "true"))
			ours(s)(p.pipe)
			t.Cleanup(func() { p.cancel(); <-p.ended })
			p.toServer <- reconnect(resource.Listener, c.held)
			got := p.expect(resource.Listener, "l").Resources[0]
			err := got.Resource.UnmarshalTo(l)
			if err != nil || strings.HasPrefix(got.Version, unsentVersionPrefix) != c.prefixed ||
				(len(l.SocketOptions) == 1) != (c.prefixed && !c.udp) {
				t.Errorf("%s: got %v, %v", name, got, err)
			}
		})
	}
}
