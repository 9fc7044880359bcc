// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"path/filepath"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/loadtest/internal/certs"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

const year = 365 * 24 * time.Hour

var clockKinds = []*kind{
	{name: "clock-ahead", about: "a replica's clock jumps 50 minutes ahead, and back", weight: 2, lasting: true,
		inject: func(f *fault) { f.shiftClock(50 * time.Minute) }},
	{name: "clock-behind", about: "a replica's clock jumps 50 minutes back, and ahead", weight: 2, lasting: true,
		inject: func(f *fault) { f.shiftClock(-50 * time.Minute) }},
	{name: "clock-years", about: "a replica's clock jumps past the end of all certificates, and it must reconnect",
		weight: 2, lasting: true, weakens: true, named: silent + "|VICTIM.*(certificate|clock)",
		operator: "set the clock", inject: func(f *fault) {
			f.shiftClock(2 * year)
			f.reset(f.flowsOf(f.victim)...)
		}},
	{name: "expired-peer", about: "a replica's certificate for its peers expires, and it must reconnect", weight: 2,
		lasting: true, weakens: true, named: silent + "|VICTIM.*certificate", operator: "renew the file",
		inject: func(f *fault) { f.expire("peer", "peers", raftPort) }},
	{name: "expired-xds", about: "a replica's certificate for Envoys expires, and they must reconnect", weight: 2,
		lasting: true, weakens: true, named: "VICTIM.*certificate", operator: "renew the file",
		inject: func(f *fault) { f.expire("xds", "proxies", xdsPort) }},
	{name: "expired-envoy", about: "an Envoy restarts with an expired certificate", target: onEnvoy, weight: 2,
		excuses: []excuse{restarted}, inject: func(f *fault) {
			f.restartEnvoy(f.a, func() {
				f.must(f.keys.shorten(filepath.Join(f.a.dir, "identity/current/proxy"), "proxies", time.Now()))
			}, nil)
		}},
}

func (f *fault) shiftClock(by time.Duration) {
	f.untilEnd(machine.ShiftClock(f.victim.PID(), by))
	now, err := f.victim.clock()
	f.must(expect((time.Until(now)-by).Abs() < time.Minute, "the clock of %s shows %s (%v)", f.victim.name, now, err))
}

// expire gives the victim a certificate that ends within seconds, and resets its connections after that. A replica
// would not load one that has expired already.
func (f *fault) expire(name, authority string, port uint16) {
	f.untilEnd(f.victim.issueCertificates, nil)
	var end time.Time
	f.confirm("the certificate", func() error {
		end = time.Now().Add(2 * time.Second).Truncate(time.Second)
		f.must(f.keys.shorten(filepath.Join(f.victim.dir, name), authority, end))
		return expect(f.shownUntil(port).Equal(end), "%s does not show it", f.victim.name)
	})
	pause(f.ctx, time.Until(end)+time.Second)
	f.reset(f.flowsOf(f.victim)...)
}

// shownUntil returns the end of the certificate that the victim shows at a port, or the zero time.
func (f *fault) shownUntil(port uint16) (end time.Time) {
	c, err := f.victim.Host.Dial(f.ctx, "tcp", f.victim.Host.At(port))
	if err != nil {
		return end
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(f.limits.request))
	// Nothing is trusted, so the handshake fails, with the certificate in its error.
	err = tls.Client(c, &tls.Config{ServerName: "localhost", RootCAs: x509.NewCertPool()}).Handshake()
	if failure, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		end = failure.UnverifiedCertificates[0].NotAfter
	}
	return end
}

// shorten signs the certificate in the file base.crt again, with another end.
func (k keys) shorten(base, authority string, end time.Time) error {
	leaf, err := tls.LoadX509KeyPair(base+".crt", base+".key")
	if err != nil {
		return err
	}
	ca, err := tls.LoadX509KeyPair(filepath.Join(k.dir, authority+"-ca.crt"), filepath.Join(k.dir, authority+"-ca.key"))
	if err != nil {
		return err
	}
	leaf.Leaf.NotAfter = end
	shorter, err := certs.ForKey(leaf.Leaf, leaf.PrivateKey.(crypto.Signer), &ca)
	if err != nil {
		return err
	}
	return atomicfile.Write(base+".crt", shorter.PEM, 0o644)
}
