// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"maps"
	"slices"
	"testing"
	"time"
)

func TestWhichBackendsFailAllRequests(t *testing.T) {
	type increase = map[string]uint64
	for name, c := range map[string]struct {
		readings []increase
		fails    bool
	}{
		"a wrong port":            {[]increase{{"rq_2xx": 90}, {"rq_5xx": 10}}, true},
		"few requests":            {[]increase{{"rq_5xx": 4}, {"rq_5xx": 4}, {}, {"rq_5xx": 4}}, true},
		"clients give up":         {[]increase{{"rq_total": 12, "rq_tx_reset": 10}}, true},
		"clients leave a stream":  {[]increase{{"rq_total": 20, "rq_2xx": 20}, {"rq_tx_reset": 20}}, false},
		"WebSockets end":          {[]increase{{"rq_total": 20, "rq_101": 20, "cx_destroy_local_with_active_rq": 20}}, false},
		"no pods":                 {[]increase{{"rq_5xx": 50, "cx_none_healthy": 50}}, false},
		"one request works again": {[]increase{{"rq_5xx": 50}, {"rq_4xx": 1}}, false},
		"long ago":                {[]increase{{"rq_5xx": 50}, {}, {}, {}}, false},
	} {
		var b backendErrors
		counters, now, fails := envoyCounters{}, time.Unix(1e9, 0), false
		for _, reading := range c.readings {
			counters, now = maps.Clone(counters), now.Add(overloadInterval)
			for counter, n := range reading {
				counters["cluster.home/shop/web/80/auto.upstream_"+counter] += n
			}
			b.add(counters, now)
			fails = ErrorsByBackend(b.reports(now), 1)[BackendKey("Service", "shop", "web", "80")].AllFail()
		}
		if fails != c.fails {
			t.Errorf("%s: all fail: %t", name, fails)
		}
	}
}

func TestEnvoysWithoutErrorsCount(t *testing.T) {
	for name, c := range map[string]struct {
		envoys, reporting int
		each              Count
		fails             bool
	}{
		"2% of a few requests at each": {50, 5, Count{5, 1}, false},
		"2% of one request at each":    {250, 5, Count{1, 1}, false},
		"20% at nearly all":            {50, 45, Count{10, 2}, true},
		"all of a few requests":        {250, 10, Count{1, 1}, true},
		"one Envoy has all clients":    {3, 1, Count{1000, 200}, true},
		"chance":                       {1, 1, Count{45, 5}, false},
	} {
		reports := slices.Repeat([]ProviderFailure{{Cause: BackendErrors, Backend: "web", Count: c.each}}, c.reporting)
		if got := ErrorsByBackend(reports, c.envoys)["web"]; got.FailsMoreThan(0) != c.fails {
			t.Errorf("%s: it %s", name, got.Describe())
		}
	}
}
