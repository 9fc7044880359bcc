// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"bytes"
	"os"
	"slices"
	"strings"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// besideReleasedLogs makes the listeners of a rig also write the current JSON log, and both logs as v0.5.0 configures
// them. The logs of v0.5.0 evaluate an expression for each query and each failure, and need no mark. The files are next
// to the text log.
func besideReleasedLogs(r *rig, log string) {
	text, err := os.ReadFile("testdata/loggers-v0.5.0.json")
	r.must(err)
	var released hcmv3.HttpConnectionManager
	files := strings.NewReplacer("$TEXT", log+".released", "$JSON", log+".json.released",
		"response.code == 401", "response.code / 100 == 4") // A script now refuses ambiguous requests too.
	r.must(protojson.Unmarshal([]byte(files.Replace(string(text))), &released))
	today, err := envoy.HTTPConnectionManager("any", "any",
		envoy.AccessLog{Path: log + ".json", JSON: true, HidesQueries: true, NamesRefusals: true}, nil, envoy.Edge{})
	r.must(err)
	r.onDelta = func(d assemble.Delta) {
		for _, f := range d.Fleets {
			for i, x := range f.Resources {
				if x.Type == resource.Listener && len(x.Bytes) > 0 {
					f.Resources[i].Bytes = r.withLoggers(x.Bytes, slices.Concat(released.AccessLog, today.AccessLog))
				}
			}
		}
	}
}

func (r *rig) withLoggers(pieces [][]byte, more []*accesslogv3.AccessLog) [][]byte {
	var l listenerv3.Listener
	r.must(proto.Unmarshal(bytes.Join(pieces, nil), &l))
	for _, chain := range l.FilterChains {
		var m hcmv3.HttpConnectionManager
		if config := chain.Filters[0].GetTypedConfig(); config.UnmarshalTo(&m) == nil {
			m.AccessLog = append(m.AccessLog, more...)
			r.must(config.MarshalFrom(&m))
		}
	}
	changed, err := proto.Marshal(&l)
	r.must(err)
	return [][]byte{changed}
}

// checkReleasedLogs compares the logs of besideReleasedLogs, up to the last line with a text. It returns how many lines
// it has compared.
func (r *rig) checkReleasedLogs(log, last string) (compared int) {
	r.t.Helper()
	read := func(file string) []string {
		var text []byte
		r.until(file+" has "+last, func() bool {
			text, _ = os.ReadFile(file)
			return bytes.Contains(text, []byte(last)) && bytes.HasSuffix(text, []byte("\n"))
		})
		lines := strings.Split(string(text), "\n")
		return lines[:1+slices.IndexFunc(lines, func(l string) bool { return strings.Contains(l, last) })]
	}
	for _, file := range []string{log, log + ".json"} {
		got, want := read(file), read(file+".released")
		for i := range min(len(got), len(want)) {
			if got[i] != want[i] {
				r.t.Fatalf("the log has\n%.600s\nand v0.5.0 writes\n%.600s", got[i], want[i])
			}
		}
		compared += len(want)
	}
	return compared
}
