// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/translate/kinds"
)

// A Key identifies a port, backend, route or rule whose requests Envoy counts. The format must never change, because a
// replica sends keys to the agent next to each Envoy, and that agent may run another release.
type Key string

// PortKey returns the key of all HTTP or HTTPS listeners of a port.
func PortKey(protocol, number string) Key { return Key("port " + protocol + " " + number) }

// BackendKey returns the key for the requests to a backend, summed over all Envoy clusters of that backend. The key
// omits the port for kinds of backend whose object defines the port itself.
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

// Refusals is the key of all requests that Envoy's filters have refused. Envoy does not count them by port or route.
const Refusals Key = "refusals"

// RefusalsOf returns the key of the responses of a route or rule that have the status 401, 403 or 429.
func RefusalsOf(route Key) Key { return Refusals + " " + route }

// shadowRefusals is the part of Refusals that was not enforced. An ext_authz filter of a policy in Report mode counts
// each request that it would refuse both as denied and as shadow_denied.
const shadowRefusals Key = "shadow refusals"

// These patterns match the counters of Refusals and of shadowRefusals.
var (
	refusalStatPattern = regexp.MustCompile(
		`^(?:http\.[^.]*|filter_chain)\.(?:rbac|ext_authz|jwt_authn)\.(?:.*\.)?denied$|` +
			`^cluster\..*/[^./]+\.ratelimit\.over_limit$`)
	shadowRefusalStatPattern = regexp.MustCompile(`^(?:http\.[^.]*|filter_chain)\.ext_authz\.(?:.*\.)?shadow_denied$`)
)

// Count holds the number of requests that got a response, and how many of those requests failed.
type Count struct {
	Requests uint64 `json:"requests"`
	Errors   uint64 `json:"errors,omitempty"` // responses with a 5xx status
}

// countsByKey maps each Key to its numbers of requests and errors. Keys without requests have no entry.
type countsByKey map[Key]Count

func (c countsByKey) add(k Key, n Count) {
	c[k] = c[k].Plus(n)
}

// envoyCounters maps the names of Envoy's response counters to their values. Counters that are zero are omitted.
type envoyCounters map[string]uint64

// readCounters reads Envoy's response counters. It does not pass Envoy's "usedonly" parameter, because Envoy marks
// route counters as unused once an hour but keeps their values. With "usedonly", such a counter would be missing from
// one reading, and its whole value would count as an increase in the next.
func readCounters(ctx context.Context, client *http.Client, admin string) (envoyCounters, error) {
	filter := portStatPattern.String() + "|" + backendStatPattern.String() + "|" + refusalStatPattern.String() +
		"|" + shadowRefusalStatPattern.String() + `|^routes\.requests\.`
	return fetchCounters(ctx, client, admin+"/stats?type=Counters&filter="+url.QueryEscape(filter))
}

func fetchCounters(ctx context.Context, client *http.Client, page string) (envoyCounters, error) {
	out := envoyCounters{}
	return out, fetchLines(ctx, client, page,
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
func (c countsByKey) addIncrease(before, after envoyCounters) {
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
	if m := backendStatPattern.FindStringSubmatch(name); m != nil {
		b := parseBackend(m[1])
		return []Key{BackendKey(b.kind, b.namespace, b.name, b.port)}, m[2] == "rq_5xx"
	}
	if m := outcomeStatPattern.FindStringSubmatch(name); m != nil {
		of := parseRouteMatch(m[1])
		route := RouteKey(of.kind, of.namespace, of.route)
		keys = []Key{route, RuleKey(route, of.rule)}
		if m[3] == "401" || m[3] == "403" || m[3] == "429" {
			keys = append(keys, RefusalsOf(keys[0]), RefusalsOf(keys[1]))
		}
		return keys, strings.HasPrefix(m[3], "5")
	}
	if refusalStatPattern.MatchString(name) {
		return []Key{Refusals}, false
	}
	if shadowRefusalStatPattern.MatchString(name) {
		return []Key{shadowRefusals}, false
	}
	if m := portStatPattern.FindStringSubmatch(name); m != nil {
		return []Key{PortKey(m[1], m[2])}, m[3] == "rq_5xx"
	}
	return nil, false
}
