package feature

import (
	"fmt"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// maxGRPCDirectResponseSize is the size limit in bytes for the body of a direct response to a gRPC call. Envoy sends
// the body in a header, where escaping can triple its size, and many clients accept only 8 KiB of headers.
const maxGRPCDirectResponseSize = 2048

// directResponseFilter returns a filter that sends a fixed response instead of calling a backend. If that response has
// a body, the filter also turns off a TrafficPolicy's error pages, which would replace the body.
func directResponseFilter(in *v1alpha1.DirectResponse, objects ObjectResolver, grpc bool) (Filter, error) {
	c, err := readContent(in.Content, "text/plain; charset=utf-8", objects)
	if err != nil {
		return Filter{}, err
	}
	if err := checkDirectResponse(int(in.Status), len(c.body), grpc); err != nil {
		return Filter{}, err
	}
	noPage, err := envoy.InSlot()
	return Filter{Traits: Answers, ExcludedTraits: Answers | needsBackend | setsPath, Size: len(c.body),
		Edit: func(r *routev3.Route, _ Place) {
			action := envoy.DirectResponse(uint32(in.Status))
			r.Action = action
			if len(c.body) == 0 {
				return
			}
			action.DirectResponse.Body = c.dataSource()
			r.ResponseHeadersToAdd = slices.Insert(slices.Clone(r.ResponseHeadersToAdd), 0, c.contentType)
			if in.Status >= 400 {
				r.TypedPerFilterConfig[envoy.ErrorPagesSlot] = noPage
			}
		}}, err
}

func checkDirectResponse(status, size int, grpc bool) error {
	empty := []int{204, 205, 304}
	switch {
	case status < 200 || status > 599:
		return fmt.Errorf("status %d is not valid: use one from 200 to 599", status)
	case size > 0 && slices.Contains(empty, status):
		return fmt.Errorf("status %d cannot have a body: remove it, or use 200", status)
	case grpc && status < 400:
		return fmt.Errorf("status %d is no error, and gRPC calls can only be refused: use one such as 503", status)
	case grpc && size > maxGRPCDirectResponseSize:
		return fmt.Errorf("the body has %d bytes, the limit for gRPC is %d: shorten it", size, maxGRPCDirectResponseSize)
	}
	return nil
}
