// SPDX-License-Identifier: Apache-2.0

package zone

import (
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"
)

// serve runs a name server with some records, and returns its address. It refers to the NS records of a subzone that it
// has no SOA record for, and refuses everything if it has no records.
func serve(t *testing.T, address, records string) string {
	var all []dns.RR
	for line := range strings.Lines(records) {
		rr, err := dns.NewRR(line)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, rr)
	}
	return serveBy(t, address, func(q *dns.Msg) *dns.Msg { return reply(q, all) })
}

func serveBy(t *testing.T, address string, answer func(*dns.Msg) *dns.Msg) string {
	conn, err := net.ListenPacket("udp", address)
	if err != nil {
		t.Fatal(err)
	}
	started := make(chan struct{})
	server := &dns.Server{PacketConn: conn, NotifyStartedFunc: func() { close(started) },
		Handler: dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) { _ = w.WriteMsg(answer(q)) })}
	go func() { _ = server.ActivateAndServe() }()
	<-started
	t.Cleanup(func() { _ = server.Shutdown() })
	return conn.LocalAddr().String()
}

func reply(q *dns.Msg, all []dns.RR) *dns.Msg {
	out, asked := new(dns.Msg).SetReply(q), q.Question[0]
	var closest dns.RR
	for _, rr := range all {
		h := rr.Header()
		if h.Name == asked.Name && (h.Rrtype == asked.Qtype || h.Rrtype == dns.TypeCNAME) {
			out.Answer = append(out.Answer, rr)
		}
		if (isSOA(rr) || isNS(rr)) && dns.IsSubDomain(h.Name, asked.Name) &&
			(closest == nil || len(h.Name) > len(closest.Header().Name)) {
			closest = rr
		}
	}
	if all == nil {
		out.Rcode = dns.RcodeRefused
	} else if out.Answer == nil && closest != nil {
		out.Ns = []dns.RR{closest}
	}
	return out
}

const soa = " SOA ns. mail. 1 1 1 1 1\n"

func TestWhatAgrees(t *testing.T) {
	server := serve(t, "127.0.0.1:0", "example.test."+soa+`www.example.test. A 192.0.2.2
www.example.test. A 192.0.2.1
www.example.test. AAAA 2001:db8::1
*.example.test. A 192.0.2.1
name.example.test. CNAME LB.test.
example.test. A 192.0.2.7
lb.test. A 192.0.2.7
lb.test. A 192.0.2.8`)
	for _, c := range []struct {
		hostname, targets string
		weighted, agrees  bool
	}{
		{"www.example.test", "192.0.2.1 192.0.2.2 2001:db8::1", false, true},
		{"www.example.test", "192.0.2.1 192.0.2.2", false, false},
		{"www.example.test", "192.0.2.1 192.0.2.2 192.0.2.3 2001:db8::1", false, false},
		{"www.example.test", "192.0.2.1 192.0.2.2 192.0.2.3 2001:db8::1", true, true},
		{"www.example.test", "192.0.2.1 192.0.2.3 2001:db8::1", true, false},
		{"*.example.test", "192.0.2.1", false, true},
		{"missing.example.test", "192.0.2.1", true, false},
		{"name.example.test", "lb.test", false, true},
		{"name.example.test", "other.test", false, false},
		{"example.test", "lb.test", false, true},
		{"example.test", "other.test", false, false},
	} {
		client := NewClient([]string{server})
		client.resolvers = func() ([]string, error) { return []string{server}, nil }
		got := client.Ask(t.Context(), Question{Hostname: c.hostname, Domain: "example.test",
			Targets: strings.Fields(c.targets), Weighted: c.weighted})
		if got.Err != nil || got.Agrees != c.agrees {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

func TestAnAbsentTargetIsFoundInAPartOfTheAnswers(t *testing.T) {
	for name, c := range map[string]struct {
		absent string
		gives  func(asked int64, subnet string) bool
	}{
		"by weight":          {"192.0.2.9", func(asked int64, _ string) bool { return asked == minSamples }},
		"by latency":         {"192.0.2.9", func(_ int64, subnet string) bool { return subnet == "192.0.2.0/24/0" }},
		"by latency, a name": {"lb.test", func(_ int64, subnet string) bool { return subnet == "192.0.2.0/24/0" }},
		"by latency, IPv6": {"2001:db8::1",
			func(_ int64, subnet string) bool { return subnet == "[2001:db8::]/56/0" }},
	} {
		var asked atomic.Int64
		var isRemoved atomic.Bool
		server := serveBy(t, "127.0.0.1:0", func(q *dns.Msg) *dns.Msg {
			address, subnet := "198.51.100.1", ""
			for _, option := range q.IsEdns0().Option {
				subnet = option.String()
			}
			if q.Question[0].Name == "lb.test." ||
				q.Question[0].Qtype == dns.TypeA && c.gives(asked.Add(1), subnet) && !isRemoved.Load() {
				address = "192.0.2.9"
			}
			rr, _ := dns.NewRR(q.Question[0].Name + " A " + address)
			return reply(q, []dns.RR{rr})
		})
		client := NewClient([]string{server})
		client.resolvers = func() ([]string, error) { return nil, nil }
		q := Question{Hostname: "www.test", Domain: "test", Targets: []string{"198.51.100.1"}, Weighted: true,
			Absent: []string{c.absent}}
		if got := client.Ask(t.Context(), q); got.Agrees || !slices.Equal(got.Targets, []string{"192.0.2.9"}) {
			t.Errorf("%s: %+v", name, got)
		}
		isRemoved.Store(true)
		if got := client.Ask(t.Context(), q); !got.Agrees {
			t.Errorf("%s, once it is removed: %+v", name, got)
		}
	}
}

func TestATargetIsResolvedOnceForAQuestion(t *testing.T) {
	var answers, resolutions atomic.Int64
	server := serveBy(t, "127.0.0.1:0", func(q *dns.Msg) *dns.Msg {
		name := q.Question[0].Name
		address := map[string]string{"a.test.": "192.0.2.1", "b.test.": "192.0.2.2", "c.test.": "192.0.2.3"}[name]
		if address != "" {
			resolutions.Add(1)
		} else if q.Question[0].Qtype == dns.TypeA {
			address = []string{"192.0.2.1", "192.0.2.2"}[answers.Add(1)%2]
		} else {
			address = "192.0.2.1"
		}
		rr, _ := dns.NewRR(name + " A " + address)
		return reply(q, []dns.RR{rr})
	})
	client := NewClient([]string{server})
	client.resolvers = func() ([]string, error) { return nil, nil }
	got := client.Ask(t.Context(), Question{Hostname: "www.test", Domain: "test", Targets: []string{"a.test", "b.test"},
		Weighted: true, Absent: []string{"c.test"}})
	if !got.Agrees || resolutions.Load() != 3 {
		t.Errorf("%+v after %d resolutions", got, resolutions.Load())
	}
}

func TestWhichServersAreAsked(t *testing.T) {
	first := serve(t, "127.0.0.1:0", "example.test."+soa+`www.example.test. A 192.0.2.1
late.example.test. A 192.0.2.1
eu.example.test. NS ns3.example.test.`)
	_, port, _ := net.SplitHostPort(first)
	serve(t, "127.0.0.2:"+port, "example.test."+soa+
		"www.example.test. A 192.0.2.1\neu.example.test. NS ns3.example.test.")
	serve(t, "127.0.0.3:"+port, "eu.example.test."+soa+"a.eu.example.test. A 192.0.2.3")
	refusing := serve(t, "127.0.0.4:"+port, "")
	resolver := serve(t, "127.0.0.1:0", "example.test."+soa+"eu.example.test."+soa+"private.test."+soa+
		"hidden.example.test."+soa+`example.test. NS ns1.example.test.
example.test. NS ns2.example.test.
eu.example.test. NS ns3.example.test.
private.test. NS ns4.example.test.
ns1.example.test. A 127.0.0.1
ns2.example.test. A 127.0.0.2
ns3.example.test. A 127.0.0.3
ns4.example.test. A 127.0.0.4
www.example.test. A 192.0.2.99
a.private.test. A 192.0.2.4
a.hidden.example.test. A 192.0.2.5`)
	client := NewClient(nil)
	client.port, client.resolvers = port, func() ([]string, error) { return []string{resolver}, nil }
	for name, c := range map[string]struct {
		hostname, domain, target string
		agrees                   bool
	}{
		"the resolver's cache is old":    {"www.example.test", "www.example.test", "192.0.2.1", true},
		"one server lags":                {"late.example.test", "example.test", "192.0.2.1", false},
		"a delegated zone":               {"a.eu.example.test", "example.test", "192.0.2.3", true},
		"a zone whose servers refuse":    {"a.private.test", "private.test", "192.0.2.4", true},
		"a private zone in a public one": {"a.hidden.example.test", "hidden.example.test", "192.0.2.5", true},
	} {
		got := client.Ask(t.Context(), Question{Hostname: c.hostname, Domain: c.domain, Targets: []string{c.target}})
		if got.Err != nil || got.Agrees != c.agrees || got.Agrees != slices.Contains(got.Targets, c.target) {
			t.Errorf("%s: %+v", name, got)
		}
	}
	if got := NewClient([]string{refusing}).Ask(t.Context(), Question{Hostname: "a.test"}); got.Err == nil {
		t.Errorf("a refusal counts as an answer: %+v", got)
	}
}

func TestNoResolverHearsOfANewName(t *testing.T) {
	const hostname = "new.private.test"
	zone := serve(t, "127.0.0.1:0", "private.test."+soa+hostname+". A 192.0.2.1\n"+hostname+". AAAA 64:ff9b::c000:201")
	var heard atomic.Bool
	resolver := serveBy(t, "127.0.0.1:0", func(q *dns.Msg) *dns.Msg {
		heard.CompareAndSwap(false, q.Question[0].Name == hostname+".")
		out, _ := dns.Exchange(q, zone)
		out.RecursionAvailable = true
		return out
	})
	for _, named := range [][]string{nil, {resolver}} {
		for _, domain := range []string{"private.test", hostname} {
			heard.Store(false)
			client, q := NewClient(named), Question{Hostname: hostname, Domain: domain, Targets: []string{"192.0.2.1"},
				New: true}
			client.resolvers = func() ([]string, error) { return []string{resolver}, nil }
			if got := client.Ask(t.Context(), q); !errors.Is(got.Err, ErrTooEarly) || heard.Load() {
				t.Errorf("with %v and %s: %+v; the resolver has heard the name: %t", named, domain, got, heard.Load())
			}
			q.New = false
			if got := client.Ask(t.Context(), q); !got.Agrees {
				t.Errorf("with %v and %s, later: %+v", named, domain, got)
			}
		}
	}
}
