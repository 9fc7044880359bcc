// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/fleetgate/fleetgate/loadtest/kube/link"
)

// routerAddress is the default gateway of all hosts. No route leads beyond the router.
var routerAddress = netip.MustParseAddr("10.0.0.1")

func (m *Machine) startRouter() (err error) {
	if m.router, err = link.New(); err != nil {
		return err
	}
	err = m.router.Do(func() error {
		return errors.Join(link.AddAddress(routerAddress), link.Sysctl("net.ipv4.ip_forward", "1"))
	})
	if err != nil {
		return err
	}
	trial, err := m.Filter(Reset, Flow{From: routerAddress, To: routerAddress})
	if err != nil {
		return err
	}
	return trial.Remove()
}

// Host is a network namespace with one address.
type Host struct {
	IP netip.Addr

	m       *Machine
	network *link.Namespace
	veth    string
}

// NewHost returns a host with a new address.
func (m *Machine) NewHost() (*Host, error) {
	network, err := link.New()
	if err != nil {
		return nil, err
	}
	h := &Host{IP: m.newAddress(), m: m, network: network, veth: m.uniqueName("host")}
	return h, m.router.Do(func() error { return link.Connect(network, h.veth, h.IP, routerAddress) })
}

func (m *Machine) newAddress() netip.Addr {
	n := m.serial.Add(1)
	return netip.AddrFrom4([4]byte{10, byte(1 + n/200/200), byte(n / 200 % 200), byte(1 + n%200)})
}

// AddAddress makes the host reachable at a further address until release is called.
func (h *Host) AddAddress() (a netip.Addr, release func() error, err error) {
	a = h.m.newAddress()
	route := func(change func(*netlink.Route) error) error {
		return h.m.router.Do(func() error {
			veth, err := netlink.LinkByName(h.veth)
			if err != nil {
				return err
			}
			return change(&netlink.Route{LinkIndex: veth.Attrs().Index, Dst: singleAddress(a), Scope: netlink.SCOPE_LINK})
		})
	}
	return a, func() error { return route(netlink.RouteDel) },
		errors.Join(h.network.Do(func() error { return link.AddAddress(a) }), route(netlink.RouteAdd))
}

// Close disconnects the host.
func (h *Host) Close() error {
	return errors.Join(h.m.router.Do(func() error { return link.Remove(h.veth) }), h.network.Close())
}

// Addr returns the host's IP address and the given port as "IP:port".
func (h *Host) Addr(port uint16) string { return netip.AddrPortFrom(h.IP, port).String() }

// Dial opens a connection from the host to an IP address and port.
func (h *Host) Dial(ctx context.Context, network, address string) (c net.Conn, err error) {
	err = h.network.Do(func() error {
		c, err = (&net.Dialer{KeepAlive: -1}).DialContext(ctx, network, address)
		return err
	})
	return c, err
}

// Listen listens on a free TCP port of all the host's addresses.
func (h *Host) Listen() (l net.Listener, port uint16, err error) {
	err = h.network.Do(func() error {
		l, err = (&net.ListenConfig{KeepAlive: -1}).Listen(context.Background(), "tcp4", ":0")
		return err
	})
	if err != nil {
		return nil, 0, err
	}
	return l, l.Addr().(*net.TCPAddr).AddrPort().Port(), nil
}

// Flow selects the packets from one address to another.
type Flow struct {
	From, To netip.Addr
	Port     uint16 // the destination port; 0 means any port
	Reply    bool   // Port is the source port instead
}

// ConnectionFlows returns the two flows, one for each direction, of the connections from one host to a port of another
// host.
func ConnectionFlows(from, to *Host, port uint16) []Flow {
	return []Flow{{From: from.IP, To: to.IP, Port: port}, {From: to.IP, To: from.IP, Port: port, Reply: true}}
}

// Action is what the router does with the packets of a flow.
type Action []expr.Any

var (
	// Drop discards all packets.
	Drop = Action{&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop}}
	// Reset answers each packet with a TCP reset.
	Reset = Action{&expr.Counter{}, &expr.Reject{Type: unix.NFT_REJECT_TCP_RST}}
)

// DropPercent returns an action that discards the given percentage of packets at random.
func DropPercent(percent int) Action {
	return append(Action{&expr.Meta{Key: expr.MetaKeyPRANDOM, Register: 1},
		&expr.Cmp{Op: expr.CmpOpLt, Register: 1, Data: []byte{byte(percent * 256 / 100)}}}, Drop...)
}

// Filter is a set of rules in the router.
type Filter struct {
	m       *Machine
	chain   *nftables.Chain
	removed bool
}

func (m *Machine) nftables() *nftables.Conn {
	return &nftables.Conn{NetNS: int(m.router.File().Fd())}
}

// Filter applies an action to the packets of the given flows, until the returned filter is removed.
func (m *Machine) Filter(how Action, flows ...Flow) (*Filter, error) {
	c := m.nftables()
	table := c.AddTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: m.uniqueName("fault")})
	chain := c.AddChain(&nftables.Chain{Name: "forward", Table: table, Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookForward, Priority: nftables.ChainPriorityFilter})
	for _, f := range flows {
		c.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: append(f.matchExprs(), how...)})
	}
	if err := c.Flush(); err != nil {
		return nil, fmt.Errorf("adding a filter: %w", err)
	}
	return &Filter{m: m, chain: chain}, nil
}

func (f Flow) matchExprs() []expr.Any {
	equal := func(base expr.PayloadBase, offset uint32, want []byte) []expr.Any {
		return []expr.Any{&expr.Payload{DestRegister: 1, Base: base, Offset: offset, Len: uint32(len(want))},
			&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: want}}
	}
	const source, destination = 12, 16 // offsets in the IP header
	all := append(equal(expr.PayloadBaseNetworkHeader, source, f.From.AsSlice()),
		equal(expr.PayloadBaseNetworkHeader, destination, f.To.AsSlice())...)
	if f.Port == 0 {
		return all
	}
	offset := uint32(2)
	if f.Reply {
		offset = 0
	}
	return append(all, equal(expr.PayloadBaseTransportHeader, offset, binary.BigEndian.AppendUint16(nil, f.Port))...)
}

// Packets returns how many packets the filter has discarded or answered.
func (f *Filter) Packets() (n uint64, err error) {
	rules, err := f.m.nftables().GetRules(f.chain.Table, f.chain)
	for _, r := range rules {
		for _, e := range r.Exprs {
			if c, ok := e.(*expr.Counter); ok {
				n += c.Packets
			}
		}
	}
	return n, err
}

// Remove lets the packets pass again. A second call does nothing.
func (f *Filter) Remove() error {
	if f.removed {
		return nil
	}
	f.removed = true
	c := f.m.nftables()
	c.DelTable(f.chain.Table)
	return c.Flush()
}

// CheckUnreachable returns an error unless a connection attempt from the host to an address times out without any
// reply.
func (h *Host) CheckUnreachable(address string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	c, err := h.Dial(ctx, "tcp", address)
	if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
		return nil
	}
	if err == nil {
		_ = c.Close()
	}
	return fmt.Errorf("%s still answers %s (%v)", address, h.IP, err)
}
