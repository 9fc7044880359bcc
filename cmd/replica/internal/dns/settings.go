// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fleetgate/fleetgate/cluster/fleet"
)

// Settings holds the operator's DNS configuration. With the zero value, no DNSEndpoint is read or written.
type Settings struct {
	domains  map[string][]string // domains maps each domain to the name patterns of the clusters that may publish it.
	ttl      time.Duration
	weighted bool
}

// Enabled reports whether any domain is published.
func (s *Settings) Enabled() bool { return len(s.domains) > 0 }

// SetDomains parses entries of the form DOMAIN=CLUSTER-PATTERN. A domain may appear in several entries.
func (s *Settings) SetDomains(entries []string) error {
	s.domains = map[string][]string{}
	for _, entry := range entries {
		domain, pattern, ok := strings.Cut(strings.TrimSpace(entry), "=")
		domain = canonicalName(domain)
		if !ok || !isValidDNSName(domain) {
			return fmt.Errorf("%q is not DOMAIN=CLUSTER-PATTERN: write example.com=prod-*, which includes all names "+
				"below example.com, and repeat the domain for another pattern", entry)
		}
		if err := fleet.CheckOrder([]string{pattern}); err != nil {
			return fmt.Errorf("%s: %w", domain, err)
		}
		s.domains[domain] = append(s.domains[domain], pattern)
	}
	return nil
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

// SetWeights sets the DNS provider for weighted records: "route53", or "none" for records without weights.
func (s *Settings) SetWeights(provider string) error {
	if provider != "none" && provider != "route53" {
		return fmt.Errorf("%q is neither none nor route53", provider)
	}
	s.weighted = provider != "none"
	return nil
}

// domainOf returns the most specific domain that contains a hostname, or "" if there is none.
func (s *Settings) domainOf(hostname string) string {
	for hostname != "" && s.domains[hostname] == nil {
		_, hostname, _ = strings.Cut(hostname, ".")
	}
	return hostname
}

// mayPublish reports whether a cluster may publish a hostname. A wildcard DNS record answers for all names below it
// that have no record of their own (RFC 4592). So for a wildcard hostname, the cluster must also be allowed to publish
// each configured domain below the wildcard.
func (s *Settings) mayPublish(cluster, hostname string) bool {
	matches := func(pattern string) bool {
		ok, _ := path.Match(pattern, cluster) // SetDomains has validated the pattern.
		return ok
	}
	if suffix, wildcard := strings.CutPrefix(hostname, "*"); wildcard {
		for domain, patterns := range s.domains {
			if strings.HasSuffix(domain, suffix) && !slices.ContainsFunc(patterns, matches) {
				return false
			}
		}
	}
	return slices.ContainsFunc(s.domains[s.domainOf(hostname)], matches)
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
