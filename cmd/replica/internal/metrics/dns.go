// SPDX-License-Identifier: Apache-2.0

package metrics

import "github.com/prometheus/client_golang/prometheus"

// DNS holds the leader's counts for the hostnames that it publishes.
type DNS struct {
	Hostnames, Waiting, Unread, Writes, Asked, Stale, Failing, Dead int
	Problem                                                         string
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
	dnsFamily("fleetgate_dns_failing", "1 if records cannot be written or the name servers do not follow, else 0.",
		prometheus.GaugeValue, func(d *DNS) float64 { return oneIf(d.Problem != "" || d.Stale > 0) }),
	dnsFamily("fleetgate_dns_checks_total", "how often it has asked the name servers about a hostname.",
		prometheus.CounterValue, func(d *DNS) float64 { return float64(d.Asked) }),
	dnsFamily("fleetgate_dns_hostnames_failing", "hostnames for which fleetgate status shows an error.",
		prometheus.GaugeValue, func(d *DNS) float64 { return float64(d.Failing) }),
	dnsFamily("fleetgate_dns_dead_gateways", "Gateways whose published address does not answer.", prometheus.GaugeValue,
		func(d *DNS) float64 { return float64(d.Dead) }),
}

func dnsFamily(name, help string, kind prometheus.ValueType, value func(*DNS) float64) family[Group] {
	return family[Group]{prometheus.NewDesc(name, "Only on the leader, with --dns-domains: "+help, nil, nil), kind,
		func(g Group, emit emit) {
			if g.DNS != nil {
				emit(value(g.DNS))
			}
		}}
}
