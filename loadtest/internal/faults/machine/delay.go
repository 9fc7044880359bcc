// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/fleetgate/fleetgate/loadtest/kube/link"
)

// Delay delays every packet between two of the given hosts until end is called. Many kernels lack netem, so the router
// sends these packets to a TUN device, and this process reinjects them later.
func (m *Machine) Delay(by time.Duration, hosts ...*Host) (end func() error, err error) {
	var tun *os.File
	var rules []*netlink.Rule
	end = func() error {
		return m.router.Do(func() (err error) {
			for _, rule := range rules {
				err = errors.Join(err, netlink.RuleDel(rule))
			}
			if tun != nil {
				err = errors.Join(err, tun.Close()) // This removes the device and its route.
			}
			return err
		})
	}
	const firstTable = 1000 // above the kernel's own routing tables
	table := firstTable + int(m.serial.Add(1))
	err = m.router.Do(func() (err error) {
		if tun, err = openTUN(fmt.Sprint("delay", table), table); err != nil {
			return err
		}
		go echoLater(tun, by)
		for _, rule := range rulesBetween(hosts, table) {
			if err := netlink.RuleAdd(rule); err != nil {
				return err
			}
			rules = append(rules, rule)
		}
		return nil
	})
	if err != nil {
		return end, fmt.Errorf("delaying packets, which needs /dev/net/tun and policy routing: %w", err)
	}
	return end, hosts[0].checkRoundTrip(hosts[1], 2*by)
}

// openTUN creates a TUN device in the current network namespace, and makes it the default route of a routing table.
func openTUN(name string, table int) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	tun := os.NewFile(uintptr(fd), name)
	device, err := netlink.LinkByName(name)
	if err != nil {
		return tun, err
	}
	// The packets return on a different link than their sender's, which the reverse path filter would reject.
	return tun, errors.Join(link.Sysctl("net.ipv4.conf.all.rp_filter", "0"),
		link.Sysctl("net.ipv4.conf."+name+".rp_filter", "0"), netlink.LinkSetUp(device),
		netlink.RouteAdd(&netlink.Route{LinkIndex: device.Attrs().Index, Table: table,
			Dst: &net.IPNet{IP: net.IPv4zero, Mask: net.CIDRMask(0, 32)}}))
}

// rulesBetween returns the rules that select a routing table for the packets that one of the hosts sends to another.
func rulesBetween(hosts []*Host, table int) (rules []*netlink.Rule) {
	for _, from := range hosts {
		for _, to := range hosts {
			if from != to {
				rule := netlink.NewRule()
				rule.Priority, rule.Table, rule.IifName, rule.Dst = table, table, from.veth, singleAddress(to.IP)
				rules = append(rules, rule)
			}
		}
	}
	return rules
}

func singleAddress(a netip.Addr) *net.IPNet { return netlink.NewIPNet(a.AsSlice()) }

// echoLater writes each packet of a TUN device back to it after a delay, until the device is closed.
func echoLater(tun *os.File, by time.Duration) {
	type packet struct {
		data []byte
		due  time.Time
	}
	queue := make(chan packet, 1<<14)
	defer close(queue)
	go func() {
		for p := range queue {
			time.Sleep(time.Until(p.due))
			_, _ = tun.Write(p.data)
		}
	}()
	data := make([]byte, 1<<16)
	for n, err := tun.Read(data); err == nil; n, err = tun.Read(data) {
		queue <- packet{slices.Clone(data[:n]), time.Now().Add(by)}
	}
}

// checkRoundTrip returns an error if a connection to a closed port of another host is refused sooner than expected.
func (h *Host) checkRoundTrip(to *Host, atLeast time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*atLeast)
	defer cancel()
	began := time.Now()
	c, err := h.Dial(ctx, "tcp", to.Addr(1))
	if err == nil {
		_ = c.Close()
	}
	if took := time.Since(began); took < atLeast {
		return fmt.Errorf("a round trip from %s to %s takes only %v (%v)", h.IP, to.IP, took, err)
	}
	return nil
}
