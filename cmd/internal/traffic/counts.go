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

// A Key identifies a port, backend, route or rule whose requests Envoy counts. Replicas send keys to agents of other
// releases, so the format must never change.
type Key string

// PortKey returns the key of all HTTP or HTTPS listeners of a port.
func PortKey(protocol, number string) Key { return Key("port " + protocol + " " + number) }

// BackendKey returns the key that covers all variants of a backend. The key omits the port for kinds of backend that
// define their own port.
func BackendKey(kind, namespace, name, port string) Key {
	if kinds.Named(kind).Is(kinds.OwnPort) {
		port = ""
	}
	return Key("backend " + kind + " " + namespace + " " + name + " " + port)
}

// RouteKey returns the key of a route. Only fleets that enable routeMetrics count requests by route.
func RouteKey(kind, namespace, name string) Key {
	return Key("route " + kind + " " + namespace + " " + name)
}

// RuleKey returns the key of a rule, given its route's key and the rule's index.
func RuleKey(route Key, index string) Key { return route + " " + Key(index) }

// Count is a number of responses.
type Count struct {
	Requests uint64 `json:"requests"`
	Errors   uint64 `json:"errors,omitempty"` // responses with a 5xx status
}

// counts maps keys to their responses. Keys without requests have no entry.
type counts map[Key]Count

func (c counts) add(k Key, n Count) {
	c[k] = Count{c[k].Requests + n.Requests, c[k].Errors + n.Errors}
}

// counters maps the names of Envoy's response counters to their values. Counters that are zero are omitted.
type counters map[string]uint64

// readCounters reads Envoy's response counters. It does not pass "usedonly", because Envoy marks route counters as
// unused once an hour but keeps their values. A counter that was missing from one reading would appear to gain its
// whole value by the next reading.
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

// addIncrease adds the responses that Envoy counted between two readings. A counter that has decreased was reset: Envoy
// has restarted, or has removed the counter and created it again.
func (c counts) addIncrease(before, after counters) {
	for name, n := range after {
		if n >= before[name] {
			n -= before[name]
		}
		if n == 0 {
			continue
		}
		keys, failed := keysForCounter(name)
		increase := Count{Requests: n}
		if failed {
			increase.Errors = n
		}
		for _, k := range keys {
			c.add(k, increase)
		}
	}
}

// keysForCounter returns the keys that an Envoy counter contributes to, and whether the counter counts error responses.
func keysForCounter(name string) (keys []Key, failed bool) {
	if m := backendStat.FindStringSubmatch(name); m != nil {
		b := parseBackend(m[1])
		return []Key{BackendKey(b.kind, b.namespace, b.name, b.port)}, m[2] == "rq_5xx"
	}
	if m := outcomeStat.FindStringSubmatch(name); m != nil {
		of := parseMatch(m[1])
		route := RouteKey(of.kind, of.namespace, of.route)
		return []Key{route, RuleKey(route, of.rule)}, strings.HasPrefix(m[3], "5")
	}
	if m := portStat.FindStringSubmatch(name); m != nil {
		return []Key{PortKey(m[1], m[2])}, m[3] == "rq_5xx"
	}
	return nil, false
}
