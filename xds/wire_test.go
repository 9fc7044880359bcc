package xds

import (
	"bytes"
	"slices"
	"testing"

	"google.golang.org/grpc/mem"

	"github.com/fleetgate/fleetgate/xds/resource"
)

func TestFramesOfRoutesAndManagersShareLargePieces(t *testing.T) {
	page := bytes.Repeat([]byte("x"), 30<<10)
	r := resource.Resource{Name: "rc", Version: "1", Bytes: [][]byte{[]byte("a"), []byte("b"), page, []byte("c")}}
	for _, kind := range []resource.Type{resource.Route, resource.Extension} {
		frame := frameEntry(kind, r)
		shares := func(b mem.Buffer) bool { return &b.ReadOnlyData()[0] == &page[0] }
		if len(frame) != 3 || !slices.ContainsFunc(frame, shares) {
			t.Errorf("the frame has %d buffers, or a copy of the page", len(frame))
		}
		if got := (&item{entry: frame}).marshalledResource(); got != string(slices.Concat(r.Bytes...)) {
			t.Errorf("the frame has a message of %d other bytes", len(got))
		}
	}
}
