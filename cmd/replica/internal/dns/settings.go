// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"fmt"
	"net"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Settings holds the operator's DNS configuration. With the zero value, no DNSEndpoint is read or written.
type Settings struct {
	domains       map[string][]permit // domains maps each domain to the Gateways that may publish it.
	ttl           time.Duration
	weighted      bool // Route 53 answers with one of a hostname's records, by weight or else by latency.
	regional      bool // Hostnames get latency records where they can. It implies weighted.
	probing       probing
	nameServers   []string // as HOST:PORT; nil means those of the zone
	noNameServers bool     // noNameServers means that no name server is asked.
	differing     []string // the domains whose Gateways may have different matches and global policies
}

// A permit holds patterns for the cluster, the namespace and the name of Gateways. It may omit the last two.
type permit []string

func (p permit) matches(fleet string) bool {
	cluster, namespace, name := record.SplitName(fleet)
	for i, part := range []string{cluster, namespace, name}[:len(p)] {
		if ok, _ := path.Match(p[i], part); !ok { // SetDomains has validated the pattern.
			return false
		}
	}
	return true
}

// probing says whether published addresses are probed, and what follows if one is dead.
type probing int

const (
	probesOff probing = iota
	probesReport
	probesWithdraw
)

// Enabled reports whether any domain is published.
func (s *Settings) Enabled() bool { return len(s.domains) > 0 }

// SetDomains parses entries of the form DOMAIN=CLUSTER[/NAMESPACE[/GATEWAY]], in which each part after the domain is a
// pattern. A domain may appear in several entries.
func (s *Settings) SetDomains(entries []string) error {
	s.domains = map[string][]permit{}
	for _, entry := range entries {
		domain, patterns, ok := strings.Cut(strings.TrimSpace(entry), "=")
		domain = canonicalName(domain)
		p := permit(strings.Split(patterns, "/"))
		if !ok || !isValidDNSName(domain) || len(p) > 3 {
			return fmt.Errorf("%q is not DOMAIN=CLUSTER[/NAMESPACE[/GATEWAY]]: write example.com=prod-*/infra, which "+
				"includes all names below example.com, and repeat the domain for another pattern", entry)
		}
		if len(p) > 1 && p[1] != strings.ToLower(p[1]) {
			return fmt.Errorf("%s: no namespace matches %q, because namespaces have no capital letters", domain, p[1])
		}
		for _, pattern := range p {
			if err := fleet.CheckOrder([]string{pattern}); err != nil {
				return fmt.Errorf("%s: %w", domain, err)
			}
		}
		s.domains[domain] = append(s.domains[domain], p)
	}
	return nil
}

// SetProbes sets whether published addresses are probed, and whether dead ones are withdrawn.
func (s *Settings) SetProbes(mode string) error {
	i := slices.Index([]string{probesOff: "off", probesReport: "report", probesWithdraw: "withdraw"}, mode)
	if i < 0 {
		return fmt.Errorf("%q is not report, withdraw or off", mode)
	}
	s.probing = probing(i)
	return nil
}

// SetNameServers parses entries of the form HOST[:PORT], or the single entry "none".
func (s *Settings) SetNameServers(entries []string) error {
	s.nameServers, s.noNameServers = nil, slices.Equal(entries, []string{"none"})
	if s.noNameServers {
		return nil
	}
	for _, entry := range entries {
		entry = strings.TrimSpace(entry)
		host, port, err := net.SplitHostPort(entry)
		if err != nil {
			host, port = entry, "53"
		}
		_, notIP := netip.ParseAddr(host)
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "none" ||
			notIP != nil && !isValidDNSName(canonicalName(host)) {
			return fmt.Errorf("%q is not HOST or HOST:PORT: write 10.0.0.2, or only none to ask no name server", entry)
		}
		s.nameServers = append(s.nameServers, net.JoinHostPort(host, port))
	}
	return nil
}

func (s *Settings) asksZone() bool { return !s.noNameServers }

// SetMayDiffer sets the domains whose Gateways are meant to have different matches or global policies.
func (s *Settings) SetMayDiffer(domains []string) error {
	s.differing = nil
	for _, entry := range domains {
		domain := canonicalName(strings.TrimSpace(entry))
		if !isValidDNSName(strings.TrimPrefix(domain, "*.")) {
			return fmt.Errorf("%q is not a domain: write shop.example.com, which includes all names below it", entry)
		}
		s.differing = append(s.differing, domain)
	}
	return nil
}

func (s *Settings) mayDiffer(hostname string) bool {
	return slices.ContainsFunc(s.differing, func(domain string) bool {
		return hostname == domain || strings.HasSuffix(hostname, "."+strings.TrimPrefix(domain, "*."))
	})
}

// SetTTL parses and sets the TTL of all records.
func (s *Settings) SetTTL(value string) error {
	ttl, err := time.ParseDuration(value)
	if err != nil || ttl < time.Second || ttl > 24*time.Hour || ttl%time.Second != 0 {
		return fmt.Errorf("%q is not a TTL: give whole seconds from 1s to 24h, such as 60s", value)
	}
	s.ttl = ttl
	return nil
}

// SetWeights sets the kind of records: "route53" for weighted ones, "route53-latency" for latency records, or "none".
func (s *Settings) SetWeights(kind string) error {
	if !slices.Contains([]string{"none", "route53", "route53-latency"}, kind) {
		return fmt.Errorf("%q is not none, route53 or route53-latency", kind)
	}
	s.weighted, s.regional = kind != "none", kind == "route53-latency"
	return nil
}

// domainOf returns the most specific domain that contains a hostname, or "" if there is none.
func (s *Settings) domainOf(hostname string) string {
	for hostname != "" && s.domains[hostname] == nil {
		_, hostname, _ = strings.Cut(hostname, ".")
	}
	return hostname
}

// mayPublish reports whether a Gateway may publish a hostname. A wildcard DNS record answers for all names below it
// that have no record of their own (RFC 4592). So for a wildcard hostname, the Gateway must also be allowed to publish
// each configured domain below the wildcard.
func (s *Settings) mayPublish(fleet, hostname string) bool {
	matches := func(p permit) bool { return p.matches(fleet) }
	if suffix, wildcard := strings.CutPrefix(hostname, "*"); wildcard {
		for domain, patterns := range s.domains {
			if strings.HasSuffix(domain, suffix) && !slices.ContainsFunc(patterns, matches) {
				return false
			}
		}
	}
	return slices.ContainsFunc(s.domains[s.domainOf(hostname)], matches)
}

// namesGateways reports whether the operator has said which namespaces may publish a hostname.
func (s *Settings) namesGateways(hostname string) bool {
	return !slices.ContainsFunc(s.domains[s.domainOf(hostname)], func(p permit) bool { return len(p) == 1 })
}

// ownershipPrefix is the longest text that external-dns puts before a hostname to name its ownership record, with the
// documented flags. It also replaces the asterisk of a wildcard.
const ownershipPrefix, wildcardReplacement = "_fleetgate-cname.", "_wildcard"

// isTooLong reports whether a hostname or its ownership record is no valid DNS name. Some providers then refuse all
// changes that external-dns sends with it, including those of other hostnames.
func isTooLong(hostname string) bool {
	length := len(ownershipPrefix) + len(hostname)
	if strings.HasPrefix(hostname, "*") {
		length += len(wildcardReplacement) - 1
	}
	return length > validation.DNS1123SubdomainMaxLength || hasLongLabel(hostname)
}

func canonicalName(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// isValidDNSName reports whether name is a valid DNS name. The Kubernetes check alone does not limit the length of
// labels.
func isValidDNSName(name string) bool {
	return len(validation.IsDNS1123Subdomain(name)) == 0 && !hasLongLabel(name)
}

func hasLongLabel(name string) bool {
	return slices.ContainsFunc(strings.Split(name, "."), func(label string) bool { return len(label) > 63 })
}
