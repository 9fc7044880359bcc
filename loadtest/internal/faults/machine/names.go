// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"
)

// nameServerAddress is where each host finds its name server, in its own network namespace.
const nameServerAddress = "127.0.0.1:53"

// podResolvConf is what the kubelet writes for a pod. A name with fewer than five dots is first tried in each domain.
const podResolvConf = `search fleetgate-system.svc.cluster.local svc.cluster.local cluster.local
nameserver 127.0.0.1
options ndots:5
`

// mountResolvConf gives the Machine's processes the resolv.conf of a pod. Only its mount namespace sees that file.
func (m *Machine) mountResolvConf() error {
	file := filepath.Join(m.diskDir, "resolv.conf")
	return m.inNamespaces(m.router, func() error {
		if err := os.WriteFile(file, []byte(podResolvConf), 0o644); err != nil {
			return err
		}
		if err := unix.Mount(file, "/etc/resolv.conf", "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("mounting a resolv.conf: %w", err)
		}
		return nil
	})
}

// NameServer answers the DNS queries of some hosts, like the name server of a cluster. The zero value has no names.
type NameServer struct {
	mu      sync.Mutex
	records map[string][]netip.Addr // by fully qualified name
	faults  []*NameFault
}

// NameFault says which queries to a NameServer fail, and how.
type NameFault struct {
	Hosts    []*Host // the hosts whose queries fail
	Share    float64 // the share of their queries that fail, above 0
	ServFail bool    // failed queries get SERVFAIL instead of no answer
	Random   *rand.Rand
}

// Set gives addresses to a name below cluster.local, such as "web.shop.svc".
func (s *NameServer) Set(name string, addresses ...netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.records == nil {
		s.records = map[string][]netip.Addr{}
	}
	s.records[name+".cluster.local."] = addresses
}

// Serve answers the queries of a host until stop is called.
func (s *NameServer) Serve(h *Host) (stop func() error, err error) {
	var c net.PacketConn
	err = h.network.Do(func() error {
		c, err = new(net.ListenConfig).ListenPacket(context.Background(), "udp4", nameServerAddress)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("starting a name server: %w", err)
	}
	go func() {
		packet := make([]byte, dns.DefaultMsgSize)
		for n, from, err := c.ReadFrom(packet); err == nil; n, from, err = c.ReadFrom(packet) {
			var question dns.Msg
			if question.Unpack(packet[:n]) != nil || len(question.Question) != 1 {
				continue
			}
			if answer := s.answer(h, &question); answer != nil {
				packed, _ := answer.Pack() // It has only the question, and addresses.
				_, _ = c.WriteTo(packed, from)
			}
		}
	}()
	return c.Close, nil
}

// answer returns the answer to a host's query, or nil if the query is dropped.
func (s *NameServer) answer(from *Host, question *dns.Msg) *dns.Msg {
	s.mu.Lock()
	defer s.mu.Unlock()
	q, answer := question.Question[0], new(dns.Msg).SetReply(question)
	answer.Authoritative, answer.RecursionAvailable = true, true
	for _, f := range s.faults {
		if !slices.Contains(f.Hosts, from) || f.Share < 1 && f.Random.Float64() >= f.Share {
			continue
		}
		if !f.ServFail {
			return nil
		}
		return answer.SetRcode(question, dns.RcodeServerFailure)
	}
	addresses, known := s.records[dns.CanonicalName(q.Name)]
	if !known {
		return answer.SetRcode(question, dns.RcodeNameError)
	}
	if q.Qtype == dns.TypeA {
		header := dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 30}
		for _, a := range addresses {
			answer.Answer = append(answer.Answer, &dns.A{Hdr: header, A: a.AsSlice()})
		}
	}
	return answer
}

// Fail makes queries fail until end is called. f.Random may be nil if all queries fail.
func (s *NameServer) Fail(f NameFault) (end func() error, err error) {
	s.mu.Lock()
	s.faults = append(s.faults, &f)
	s.mu.Unlock()
	end = func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.faults = slices.DeleteFunc(s.faults, func(other *NameFault) bool { return other == &f })
		return nil
	}
	return end, f.Hosts[0].checkQuestionsFail()
}

// checkQuestionsFail returns an error unless one of a few hundred queries gets SERVFAIL or no answer.
func (h *Host) checkQuestionsFail() error {
	c, err := h.Dial(context.Background(), "udp", nameServerAddress)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	client := dns.Client{Timeout: 100 * time.Millisecond}
	for range 500 {
		answer, _, err := client.ExchangeWithConn(new(dns.Msg).SetQuestion("cluster.local.", dns.TypeA), &dns.Conn{Conn: c})
		if errors.Is(err, os.ErrDeadlineExceeded) || err == nil && answer.Rcode == dns.RcodeServerFailure {
			return nil
		} else if err != nil {
			return err
		}
	}
	return fmt.Errorf("the name server still answers %s", h.IP)
}
