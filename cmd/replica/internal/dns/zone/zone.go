// SPDX-License-Identifier: Apache-2.0

// Package zone asks the name servers of a zone what they answer for a hostname. That needs no credentials.
package zone

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/time/rate"
)

const (
	// QuestionsPerSecond limits the questions of one Client.
	QuestionsPerSecond = 200
	// serversAsked is how many of a zone's name servers must give the expected answer.
	serversAsked = 2
	// minSamples is how many more times each server is queried for Question.Absent. With three equal weights, two
	// servers then miss a target less than once in a thousand times.
	minSamples      = 8
	questionTimeout = 2 * time.Second
	silencePeriod   = time.Minute      // how long a server that has failed is asked only as a last resort
	serversLifetime = 10 * time.Minute // how long the name servers of a domain are cached
)

// A Question asks whether a hostname resolves to the expected targets.
type Question struct {
	Hostname string
	Domain   string   // Domain includes the hostname. Its zone's name servers are asked first.
	Targets  []string // the expected IP addresses or CNAME targets, in canonical form and sorted
	Weighted bool     // Weighted means that each answer has only some of the targets.
	// Absent lists targets that weighted or latency records may still have. A single answer could miss them, so each
	// server is queried several times, on behalf of clients near those targets.
	Absent []string
	// New means that a record may not exist yet. No resolver is asked then, because it would keep that answer for the
	// zone's negative TTL, and give it to its clients (RFC 2308).
	New bool

	resolved map[string][]string // the addresses of the load balancers' names, cached for one Ask
}

// An Answer is what the name servers say about a hostname.
type Answer struct {
	Targets []string // sorted; if the servers differ, those of a server that gives an unexpected answer
	Agrees  bool
	Err     error // Err is set if no server has answered.
}

// ErrTooEarly means that only resolvers could be asked about a new record.
var ErrTooEarly = errors.New("it is too early to ask a resolver")

// A Client asks name servers. It is safe for concurrent use.
type Client struct {
	fixed     []string // the servers that the operator has named, as HOST:PORT
	resolvers func() ([]string, error)
	port      string // the port of servers that are found in NS records
	limiter   *rate.Limiter

	mu          sync.Mutex
	zones       map[string]cachedServers // by domain
	silentUntil map[string]time.Time     // by server
	recursive   map[string]bool          // by server
}

type cachedServers struct {
	servers []string
	expires time.Time
}

// NewClient returns a Client that asks the given servers. Without any, it looks up the name servers of each zone, and
// falls back on this machine's resolvers if those do not answer, as with a private zone.
func NewClient(servers []string) *Client {
	return &Client{fixed: servers, resolvers: systemResolvers, port: "53", zones: map[string]cachedServers{},
		recursive:   map[string]bool{},
		silentUntil: map[string]time.Time{}, limiter: rate.NewLimiter(QuestionsPerSecond, QuestionsPerSecond/5)}
}

func systemResolvers() (out []string, _ error) {
	config, err := dns.ClientConfigFromFile("/etc/resolv.conf")
	if err != nil {
		return nil, fmt.Errorf("finding a resolver: %w", err)
	}
	for _, server := range config.Servers {
		out = append(out, net.JoinHostPort(server, config.Port))
	}
	return out, nil
}

// Ask returns what the name servers answer for a hostname.
func (c *Client) Ask(ctx context.Context, q Question) Answer {
	q.resolved = map[string][]string{}
	if len(c.fixed) > 0 {
		return c.askServers(ctx, q, c.fixed)
	}
	resolvers, err := c.resolvers()
	if err != nil {
		return Answer{Err: err}
	}
	servers := slices.DeleteFunc(c.serversOf(ctx, q.Domain, resolvers), c.isSilent)
	out := c.askServers(ctx, q, servers)
	if errors.Is(out.Err, errDelegated) {
		servers = slices.DeleteFunc(c.serversOf(ctx, q.Hostname, resolvers), c.isSilent)
		out = c.askServers(ctx, q, servers)
	}
	if out.Err != nil {
		return c.askServers(ctx, q, resolvers)
	}
	return out
}

var (
	errDelegated = errors.New("the name servers refer to those of another zone")
	errNoServer  = errors.New("no name server is known")
)

// askServers asks servers in random order, until one disagrees or enough of them agree.
func (c *Client) askServers(ctx context.Context, q Question, servers []string) Answer {
	var answering, silent []string
	for _, i := range rand.Perm(len(servers)) {
		if c.isSilent(servers[i]) {
			silent = append(silent, servers[i])
		} else {
			answering = append(answering, servers[i])
		}
	}
	out, agreeing := Answer{Err: errNoServer}, 0
	for i, server := range append(answering, silent...) {
		if agreeing == serversAsked || agreeing > 0 && i >= len(answering) {
			break
		}
		switch answer := c.askServer(ctx, server, q); {
		case answer.Agrees:
			out, agreeing = answer, agreeing+1
		case answer.Err == nil:
			return answer
		case agreeing == 0:
			out.Err = answer.Err
		}
	}
	return out
}

// askServer returns the first unexpected answer of a server, or else its last one.
func (c *Client) askServer(ctx context.Context, server string, q Question) (out Answer) {
	recursive, err := c.isResolver(ctx, server, q.Domain)
	if err != nil {
		return Answer{Err: err}
	}
	clients := [][]dns.EDNS0{nil}
	if !recursive { // A resolver would repeat its cached answer.
		clients = append(clients, c.clientsNear(ctx, q)...)
	}
	for _, client := range clients {
		targets, err := c.lookup(ctx, server, recursive, q, client)
		isRepeated := out.Agrees && slices.Equal(targets, out.Targets)
		if err != nil || !isRepeated && !c.agrees(ctx, q, targets) {
			return Answer{Targets: targets, Err: err}
		}
		out = Answer{Targets: targets, Agrees: true}
	}
	return out
}

// clientsNear returns the EDNS options for at least minSamples queries, unless no target is absent. They give each
// target's subnet as the client subnet (RFC 7871), so that Route 53 answers with the record of the target's region.
func (c *Client) clientsNear(ctx context.Context, q Question) (out [][]dns.EDNS0) {
	for _, target := range q.Absent {
		addresses := []string{target}
		if net.ParseIP(target) == nil {
			addresses = c.resolve(ctx, q, target)
		}
		var options []dns.EDNS0
		if len(addresses) > 0 {
			subnet := &dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24,
				Address: net.ParseIP(addresses[0])}
			if subnet.Address.To4() == nil {
				subnet.Family, subnet.SourceNetmask = 2, 56
			}
			options = append(options, subnet)
		}
		out = append(out, options)
	}
	for len(out) > 0 && len(out) < minSamples {
		out = append(out, out[len(out)-len(q.Absent)])
	}
	return out
}

// agrees reports whether an answer is what a question expects.
func (c *Client) agrees(ctx context.Context, q Question, got []string) bool {
	unexpected := slices.ContainsFunc(got, func(target string) bool { return !slices.Contains(q.Targets, target) })
	if len(got) == 0 || !unexpected {
		return len(got) == len(q.Targets) || q.Weighted && len(got) > 0
	}
	// A provider may turn a CNAME into an alias, and answer with the target's addresses. Those change often, so one
	// address in common is enough.
	return slices.ContainsFunc(q.Targets, func(target string) bool {
		return net.ParseIP(target) == nil &&
			slices.ContainsFunc(c.resolve(ctx, q, target), func(a string) bool { return slices.Contains(got, a) })
	})
}

// resolve returns the addresses of a load balancer's name, from the first server that knows any.
func (c *Client) resolve(ctx context.Context, q Question, name string) []string {
	if addresses, known := q.resolved[name]; known {
		return addresses
	}
	resolvers, _ := c.resolvers() // Without a resolver, an alias cannot be recognized.
	for _, server := range slices.Concat(c.fixed, resolvers) {
		q.resolved[name], _ = c.addressesOf(ctx, server, name)
		if q.resolved[name] != nil {
			break
		}
	}
	return q.resolved[name]
}

// lookup returns the CNAME target of a hostname, or else its addresses.
func (c *Client) lookup(ctx context.Context, server string, recursive bool, q Question,
	options []dns.EDNS0) (out []string, _ error) {
	hostname, kinds := q.Hostname, []uint16{dns.TypeA, dns.TypeAAAA}
	switch {
	case recursive && q.New:
		return nil, ErrTooEarly
	case recursive: // A resolver may cache a missing address family, or invent addresses with DNS64.
		kinds = slices.DeleteFunc(kinds, func(kind uint16) bool {
			return !slices.ContainsFunc(q.Targets,
				func(t string) bool { return strings.Contains(t, ":") == (kind == dns.TypeAAAA) })
		})
	}
	for _, kind := range kinds {
		reply, err := c.exchange(ctx, server, hostname, kind, options...)
		if err != nil {
			return nil, err
		}
		if len(reply.Answer) == 0 && !reply.Authoritative && slices.ContainsFunc(reply.Ns, isNS) &&
			!slices.ContainsFunc(reply.Ns, isSOA) {
			return nil, errDelegated
		}
		for _, rr := range reply.Answer {
			if alias, ok := rr.(*dns.CNAME); ok && canonical(alias.Hdr.Name) == hostname {
				return []string{canonical(alias.Target)}, nil
			}
		}
		out = append(out, addressesIn(reply)...)
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

// addressesOf returns the addresses of a name, following its CNAMEs if the server does. It prefers IPv4.
func (c *Client) addressesOf(ctx context.Context, server, name string) ([]string, error) {
	for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
		reply, err := c.exchange(ctx, server, name, kind)
		if err != nil {
			return nil, err
		}
		if found := addressesIn(reply); found != nil {
			return found, nil
		}
	}
	return nil, nil
}

func addressesIn(reply *dns.Msg) (out []string) {
	for _, rr := range reply.Answer {
		switch rr := rr.(type) {
		case *dns.A:
			out = append(out, rr.A.String())
		case *dns.AAAA:
			out = append(out, rr.AAAA.String())
		}
	}
	return out
}

// exchange asks one server one question. It returns an error unless the server knows whether the name exists.
func (c *Client) exchange(ctx context.Context, server, name string, kind uint16,
	options ...dns.EDNS0) (*dns.Msg, error) {
	if err := c.limiter.Wait(ctx); err != nil {
		return nil, err
	}
	const udpSize = 1232 // the largest answer that is not fragmented on common networks
	question := new(dns.Msg).SetQuestion(dns.Fqdn(name), kind).SetEdns0(udpSize, false)
	question.IsEdns0().Option = options
	reply, _, err := (&dns.Client{Timeout: questionTimeout}).ExchangeContext(ctx, question, server)
	if err == nil && reply.Truncated {
		reply, _, err = (&dns.Client{Net: "tcp", Timeout: questionTimeout}).ExchangeContext(ctx, question, server)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.silentUntil, server)
	switch {
	case err != nil:
		// Leave the error out: it has a new source port each time, so equal failures would look different.
		c.silentUntil[server] = time.Now().Add(silencePeriod)
		return nil, fmt.Errorf("%s does not answer", server)
	case reply.Rcode != dns.RcodeSuccess && reply.Rcode != dns.RcodeNameError:
		return nil, fmt.Errorf("%s answers %s", server, dns.RcodeToString[reply.Rcode])
	}
	return reply, nil
}

func (c *Client) isSilent(server string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Before(c.silentUntil[server])
}

func canonical(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

func isNS(rr dns.RR) bool  { return rr.Header().Rrtype == dns.TypeNS }
func isSOA(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeSOA }
