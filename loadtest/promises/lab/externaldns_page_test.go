// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

// nameOfLength returns a name in the zone with n characters, whose first label is given.
func nameOfLength(first string, n int) string {
	name := zone
	for left := n - len(first+"."+zone); left > 0; left = n - len(first+"."+name) {
		size := left - 1
		if size > 63 {
			size = 50
		}
		name = strings.Repeat("x", size) + "." + name
	}
	return first + "." + name
}

// routesToShop gives some hostnames a route in both clusters of the shop.
func (l hostLab) routesToShop(route string, hosts ...string) {
	for _, b := range l.shops() {
		b.applies(fmt.Sprintf(`{"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute",
			"metadata": {"name": %q, "labels": {"temporary": "true"}}, "spec": {"parentRefs": [{"name": "shop"}],
			"hostnames": ["%s"], "rules": [{"backendRefs": [{"name": "shop", "port": 80}]}]}}`,
			route, strings.Join(hosts, `", "`)))
	}
}

// neverMissed stops a resolver, and checks that some hostnames always had addresses, all of which were the shop's.
func (l hostLab) neverMissed(r *resolver, hosts ...string) {
	l.Helper()
	r.stop()
	shops := l.shopAddresses()
	for _, host := range hosts {
		for _, answer := range r.seen(host) {
			if len(answer) == 0 || slices.ContainsFunc(answer, func(a string) bool { return !slices.Contains(shops, a) }) {
				l.Errorf("%s had the answers %v, want some of %v in each", host, r.seen(host), shops)
			}
		}
	}
}

// followDrain checks that the records of some hostnames follow a drain and its end.
func (l hostLab) followDrain(hosts ...string) {
	l.Helper()
	shops := l.shopAddresses()
	l.drains(1, true)
	for _, host := range hosts {
		l.resolvesTo(host, shops[0])
	}
	l.drains(1, false)
	for _, host := range hosts {
		l.resolvesTo(host, shops...)
	}
}

// changesFlags publishes hostnames with the flags of the last release, and then follows the page. That external-dns
// sends each record alone, so that it creates the apex as it does at the clouds: without an ownership record.
func (l hostLab) changesFlags() {
	l.kubectl("-n", install.Namespace, "delete", "deployment,configmap,secret", "external-dns", "--cascade=foreground",
		patience)
	stop := l.runsReleasedExternalDNS("--rfc2136-batch-change-size=1")
	hosts := []string{zone, "*.apps." + zone, strings.Repeat("l", 63) + "." + zone, "plain." + zone}
	l.routesToShop("earlier", hosts...)
	for _, host := range hosts {
		l.until(host+" has a record", func() bool { return l.hasRecord(askedName(host), dnsmessage.TypeA) })
	}
	l.until("the earlier flags own a record", func() bool { return l.hasRecord("a-plain."+zone, dnsmessage.TypeTXT) })
	r := l.keepsResolving(hosts...)
	defer l.neverMissed(r, hosts...)

	stop()
	l.setsUpExternalDNS(everySecond...)
	l.follows("external-dns.md", "## Change from the earlier flags", map[string]string{"get dnsendpoints": hosts[1]})
	l.followDrain(hosts...)
}

// takesOver follows the page for one of two records that were made by hand. The other one must stay as it is.
func (l hostLab) takesOver() {
	const taken, left = "www." + zone, "mail." + zone
	old := l.shopAddresses()[1]
	l.addsRecord(taken, old)
	l.addsRecord(left, old)
	r := l.keepsResolving(taken, left)
	defer l.neverMissed(r, taken, left)
	l.routesToShop("existing", taken, left)
	l.until("Fleetgate has the DNSEndpoints", func() bool {
		wanted := l.wantedAddresses()
		return len(wanted[taken]) == 2 && len(wanted[left]) == 2
	})

	l.enters(1, "deploy/examples/external-dns/take-over.sh "+l.c.Name+" ww."+zone, "no DNSEndpoint for ww."+zone)
	l.follows("external-dns.md", "## Take over a record", nil)
	l.followDrain(taken)
	if seen := r.seen(left); len(seen) > 1 {
		l.Errorf("%s was not taken over, but had the answers %v", left, seen)
	}
}

// ownsLongestNames: the longest hostnames that Fleetgate publishes get ownership records, whose names then have the 253
// characters that DNS allows. Those of CNAMEs are the longest, and no load balancer here has a name, so the test writes
// the DNSEndpoint itself.
func (l hostLab) ownsLongestNames() {
	plain, wildcard := nameOfLength("longest", 236), nameOfLength("*", 228)
	l.applies(fmt.Sprintf(`{"apiVersion": "externaldns.k8s.io/v1alpha1", "kind": "DNSEndpoint",
		"metadata": {"name": "longest", "namespace": %q}, "spec": {"endpoints": [
		{"dnsName": %q, "recordType": "CNAME", "targets": [%[4]q]},
		{"dnsName": %[3]q, "recordType": "CNAME", "targets": [%[4]q]}]}}`, install.Namespace, plain, wildcard, shopHost))
	for _, name := range []string{"_fleetgate-cname." + plain, "_fleetgate-cname._wildcard" + wildcard[1:]} {
		l.until(name+" exists", func() bool { return l.hasRecord(name, dnsmessage.TypeTXT) })
		if len(name) != 253 {
			l.Errorf("%s has %d characters, want 253", name, len(name))
		}
	}
	l.kubectl("-n", install.Namespace, "delete", "dnsendpoint/longest")
}

// rebuildsHome takes from the home cluster what a rebuilt one lacks: external-dns, the DNSEndpoints, and replicas that
// would write them. No record is lost, except in the end that of a deleted route.
func (l hostLab) rebuildsHome() {
	const gone = "gone." + zone
	l.routesToShop("gone", gone)
	l.resolvesTo(gone, l.shopAddresses()...)
	for _, b := range l.shops() {
		b.kubectl("delete", "httproute", "-l", "temporary")
	}
	l.until("status says that its routes are gone", func() bool {
		return strings.Contains(strings.Join(linesAbout(l.statusLines(), gone), " "), "has a route for it")
	})
	r := l.keepsResolving(shopHost)
	defer l.neverMissed(r, shopHost)
	home := func(args ...string) string { return l.kubectl(append([]string{"-n", install.Namespace}, args...)...) }
	home("delete", "deployment,configmap", "external-dns", "--cascade=foreground", patience)
	l.signal("STOP", "fleetgate-*")
	home("delete", "dnsendpoints", "--all")

	l.kubectl("apply", "-f", deploy+"examples/external-dns/external-dns.yaml")
	l.until("external-dns cannot start", func() bool {
		return home("get", "pods", "-l", "app=external-dns", "-o", "jsonpath={..waiting.reason}") ==
			"CreateContainerConfigError"
	})
	l.follows("external-dns.md", "## Rebuild the home cluster", nil)
	l.until("external-dns has made a pass without changes", func() bool {
		return strings.Contains(home("logs", "deployment/external-dns"), "All records are already up to date")
	})
	if !l.hasRecord(gone, dnsmessage.TypeA) {
		l.Errorf("%s is deleted too early", gone)
	}

	l.killed(install.Namespace + "/fleetgate-*")
	l.until("the shop has its DNSEndpoint again", func() bool { return len(l.wantedAddresses()[shopHost]) > 0 })
	l.follows("external-dns.md", "### Check that all hostnames are back", map[string]string{"get dnsendpoints": shopHost})
	l.follows("external-dns.md", "### Allow deletions again", nil)
	l.resolvesTo(gone)
}
