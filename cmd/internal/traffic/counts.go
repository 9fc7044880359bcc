// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/translate/kinds"
)

// A Key names something whose requests Envoy counts. Replicas send keys to agents of other releases, so their form
// never changes.
type Key string

// PortKey returns the key of all HTTP or HTTPS listeners of a port.
func PortKey(protocol, number string) Key { return Key("port " + protocol + " " + number) }

// BackendKey returns the key of all variants of a backend. It has no port if a route need not name one.
func BackendKey(kind, namespace, name, port string) Key {
	if kinds.Named(kind).Is(kinds.OwnPort) {
		port = ""
	}
	return Key("backend " + kind + " " + namespace + " " + name + " " + port)
}

// RouteKey returns the key of a route. Only fleets with routeMetrics count its requests.
func RouteKey(kind, namespace, name string) Key {
	return Key("route " + kind + " " + namespace + " " + name)
}

// RuleKey returns the key of a rule, from that of its route and its index.
func RuleKey(route Key, index string) Key { return route + " " + Key(index) }

// Count is a number of responses.
type Count struct {
	Requests uint64 `json:"requests"`
	Errors   uint64 `json:"errors,omitempty"` // those with a status from 500
}

// counts holds no entry without requests.
type counts map[Key]Count

func (c counts) add(k Key, n Count) {
	c[k] = Count{c[k].Requests + n.Requests, c[k].Errors + n.Errors}
}

// counters holds Envoy's counters of responses by their names, without those that are zero.
type counters map[string]uint64

// readCounters does not ask for "usedonly": Envoy marks the counters of routes as unused once an hour, and keeps their
// values. One that is missing from a reading would seem to gain its whole value before the next.
func readCounters(ctx context.Context, client *http.Client, admin string) (counters, error) {
	filter := portStat.String() + "|" + backendStat.String() + `|^routes\.requests\.`
	out := counters{}
	return out, readLines(ctx, client, admin+"/stats?type=Counters&filter="+url.QueryEscape(filter),
		func(line string) error {
			name, text, _ := strings.Cut(line, ": ")
			n, err := strconv.ParseUint(text, 10, 64)
			if n > 0 {
				out[name] = n
			}
			return err
		})
}

// addIncrease adds the responses between two readings. A counter that has fallen has begun anew, because Envoy has
// restarted, or has removed the counter and created it again.
func (c counts) addIncrease(before, after counters) {
	for name, n := range after {
		if n >= before[name] {
			n -= before[name]
		}
		if n == 0 {
			continue
		}
		keys, failed := keysOf(name)
		increase := Count{Requests: n}
		if failed {
			increase.Errors = n
		}
		for _, k := range keys {
			c.add(k, increase)
		}
	}
}

// keysOf returns what a counter counts for, and whether its responses are errors.
func keysOf(name string) (keys []Key, failed bool) {
	if m := backendStat.FindStringSubmatch(name); m != nil {
		b := backendOf(m[1])
		return []Key{BackendKey(b.kind, b.namespace, b.name, b.port)}, m[2] == "rq_5xx"
	}
	if m := outcomeStat.FindStringSubmatch(name); m != nil {
		of := matchOf(m[1])
		route := RouteKey(of.kind, of.namespace, of.route)
		return []Key{route, RuleKey(route, of.rule)}, strings.HasPrefix(m[3], "5")
	}
	if m := portStat.FindStringSubmatch(name); m != nil {
		return []Key{PortKey(m[1], m[2])}, m[3] == "rq_5xx"
	}
	return nil, false
}
