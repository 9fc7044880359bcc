package converge

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

func TestLeaderStampsWhatProxiesHaveAccepted(t *testing.T) {
	w := newWorld(t, true)
	at := w.route("app", "public", "{backendRefs: [{name: web, port: 80}]}")
	route := record.Key{Cluster: gateway.Cluster, Namespace: "default", Kind: record.KindRoute, Name: "HTTPRoute/app"}
	fleet := record.FleetName(gateway.Cluster, gateway.Namespace, gateway.Name)
	acked := func(proxy int, index uint64, rejected ...record.Key) xds.Report {
		r := xds.Report{Fleet: fleet, Proxy: fmt.Sprint(proxy), Connected: true, Acked: index}
		for _, k := range rejected {
			r.Rejected = append(r.Rejected, xds.Rejection{Parts: map[string]string{assemble.PartID(k): "h"}})
		}
		return r
	}
	for name, c := range map[string]struct {
		reports []xds.Report
		want    []uint64
	}{
		"no proxy has reported":   {nil, nil},
		"only another fleet has":  {[]xds.Report{{Fleet: "c/n/other", Connected: true, Acked: at}}, nil},
		"the only proxy is gone":  {[]xds.Report{{Fleet: fleet, Acked: at}}, nil},
		"one of two is stuck":     {[]xds.Report{acked(1, 1), acked(2, at)}, []uint64{0, at}},
		"two of three lag":        {[]xds.Report{acked(1, 1), acked(2, 2), acked(3, at)}, []uint64{0, 2}},
		"it is rejected":          {[]xds.Report{acked(1, 2), acked(1, at, route)}, []uint64{0, 2}},
		"its rejection has ended": {[]xds.Report{acked(1, 2), acked(1, at, route), acked(1, at)}, []uint64{0, 2}},
		"it is rejected again": {[]xds.Report{acked(1, 1), acked(1, 2, route), acked(1, 2), acked(1, at, route)},
			[]uint64{0, 1}},
		"another rejection has ended": {[]xds.Report{acked(1, 2), acked(1, at, gateway), acked(1, at)},
			[]uint64{0, at}},
		"another record is refused": {[]xds.Report{acked(1, 2), acked(1, at, gateway)}, []uint64{0, at}},
	} {
		acks := NewAcks(slog.New(slog.DiscardHandler), Hooks{Reported: func(string, bool) {}})
		acks.receive(reportBatch{Session: "s", Reports: c.reports})
		p := &Progress{Store: w.DB, Pipeline: w.versions.Pipeline, Acks: acks}
		got := p.Accepted(store.Command{Put: &store.PutCommand{Ops: []store.Op{
			{Key: record.Key{Kind: record.KindEndpoints}}, {Key: route}}}})
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
