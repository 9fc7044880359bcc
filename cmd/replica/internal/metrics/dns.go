// SPDX-License-Identifier: Apache-2.0

package metrics

import "github.com/prometheus/client_golang/prometheus"

// DNS holds the leader's counts for the hostnames that it publishes.
type DNS struct {
	Hostnames, Waiting, Unread, Writes int
	Problem                            string
}

var dnsFamilies = []family[Group]{
	dnsFamily("fleetgate_dns_hostnames", "hostnames that are published, or wait to be.", prometheus.GaugeValue,
		func(d *DNS) float64 { return float64(d.Hostnames) }),
	dnsFamily("fleetgate_dns_endpoints_waiting", "DNSEndpoints that are still to be written.", prometheus.GaugeValue,
		func(d *DNS) float64 { return float64(d.Waiting) }),
	dnsFamily("fleetgate_dns_endpoints_unread", "DNSEndpoints whose last change external-dns has not read.",
		prometheus.GaugeValue, func(d *DNS) float64 { return float64(d.Unread) }),
	dnsFamily("fleetgate_dns_writes_total", "DNSEndpoints that it has written or deleted.", prometheus.CounterValue,
		func(d *DNS) float64 { return float64(d.Writes) }),
	dnsFamily("fleetgate_dns_failing", "1 if fleetgate status shows a problem with DNS, else 0.", prometheus.GaugeValue,
		func(d *DNS) float64 { return oneIf(d.Problem != "") }),
}

func dnsFamily(name, help string, kind prometheus.ValueType, value func(*DNS) float64) family[Group] {
	return family[Group]{prometheus.NewDesc(name, "Only on the leader, with --dns-domains: "+help, nil, nil), kind,
		func(g Group, emit emit) {
			if g.DNS != nil {
				emit(value(g.DNS))
			}
		}}
}
