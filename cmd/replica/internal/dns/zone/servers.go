// SPDX-License-Identifier: Apache-2.0

package zone

import (
	"context"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// maxServersPerZone limits how many NS records of a zone are resolved.
const maxServersPerZone = 6

// unusedLabel forms a name that does not exist, so negative caching does no harm. The answer still names the zone.
const unusedLabel = "_fleetgate."

// isResolver reports whether a server offers recursion, and so caches answers.
func (c *Client) isResolver(ctx context.Context, server, domain string) (bool, error) {
	c.mu.Lock()
	recursive, known := c.recursive[server]
	c.mu.Unlock()
	if known {
		return recursive, nil
	}
	reply, err := c.exchange(ctx, server, unusedLabel+domain, dns.TypeSOA)
	if err != nil {
		return false, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recursive[server] = reply.RecursionAvailable
	return reply.RecursionAvailable, nil
}

// serversOf returns the addresses of the name servers of the zone that holds a name, or nil if they are unknown.
func (c *Client) serversOf(ctx context.Context, name string, resolvers []string) []string {
	now := time.Now()
	c.mu.Lock()
	known := c.zones[name]
	c.mu.Unlock()
	if now.Before(known.expires) {
		return slices.Clone(known.servers)
	}
	known = cachedServers{expires: now.Add(silencePeriod)}
	for _, resolver := range resolvers {
		if servers, err := c.findServers(ctx, resolver, strings.TrimPrefix(name, "*.")); err == nil {
			known = cachedServers{servers, now.Add(serversLifetime)}
			break
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.zones, func(_ string, z cachedServers) bool { return now.After(z.expires) })
	c.zones[name] = known
	return slices.Clone(known.servers)
}

func (c *Client) findServers(ctx context.Context, resolver, name string) (out []string, _ error) {
	apex, err := c.findApex(ctx, resolver, name)
	if err != nil || !strings.Contains(apex, ".") { // The servers of a top-level domain know no private zone below it.
		return nil, err
	}
	reply, err := c.exchange(ctx, resolver, apex, dns.TypeNS)
	if err != nil {
		return nil, err
	}
	for _, rr := range reply.Answer {
		ns, ok := rr.(*dns.NS)
		if !ok || len(out) == maxServersPerZone {
			continue
		}
		if addresses, _ := c.addressesOf(ctx, resolver, ns.Ns); addresses != nil { // The other servers are enough.
			out = append(out, net.JoinHostPort(addresses[0], c.port))
		}
	}
	return out, nil
}

// findApex returns the name of the zone that holds a name, as the resolver sees it, or "" if there is none.
func (c *Client) findApex(ctx context.Context, resolver, name string) (string, error) {
	for ; name != ""; _, name, _ = strings.Cut(name, ".") {
		reply, err := c.exchange(ctx, resolver, unusedLabel+name, dns.TypeSOA)
		if err == nil && len(reply.Answer) > 0 { // A wildcard has answered, so the name exists.
			reply, err = c.exchange(ctx, resolver, name, dns.TypeSOA)
		}
		if err != nil {
			return "", err
		}
		for _, rr := range slices.Concat(reply.Answer, reply.Ns) {
			// If the name is a CNAME, the SOA record may be that of its target's zone.
			if isSOA(rr) && dns.IsSubDomain(rr.Header().Name, dns.Fqdn(name)) {
				return canonical(rr.Header().Name), nil
			}
		}
	}
	return "", nil
}
