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
	{name: "clock-ahead", description: "a replica's clock jumps 50 minutes ahead, and back", weight: 2, persistent: true,
		inject: func(f *fault) { f.shiftClock(50 * time.Minute) }},
	{name: "clock-behind", description: "a replica's clock jumps 50 minutes back, and ahead", weight: 2, persistent: true,
		inject: func(f *fault) { f.shiftClock(-50 * time.Minute) }},
	{name: "clock-years", description: "a replica's clock jumps past the end of all certificates, and it must reconnect",
		weight: 2, persistent: true, weakensQuorum: true,
		findingPattern: unresponsivePattern + "|VICTIM.*(certificate|clock)",
		manualFix:      "set the clock", inject: func(f *fault) {
			f.shiftClock(2 * year)
			f.resetConnections(f.flowsOf(f.victim)...)
		}},
	{name: "expired-peer", description: "a replica's certificate for its peers expires, and it must reconnect", weight: 2,
		persistent: true, weakensQuorum: true, findingPattern: unresponsivePattern + "|VICTIM.*certificate",
		manualFix: "renew the file", inject: func(f *fault) { f.expireCertificate("peer", "peers", raftPort) }},
	{name: "expired-xds", description: "a replica's certificate for Envoys expires, and they must reconnect", weight: 2,
		persistent: true, weakensQuorum: true, findingPattern: "VICTIM.*certificate", manualFix: "renew the file",
		inject: func(f *fault) { f.expireCertificate("xds", "proxies", xdsPort) }},
	{name: "expired-envoy", description: "an Envoy restarts with an expired certificate", target: targetEnvoy, weight: 2,
		exemptions: []exemption{lostInRestart}, inject: func(f *fault) {
			f.restartEnvoy(f.a, func() {
				f.must(f.keys.setCertExpiry(filepath.Join(f.a.dir, "identity/current/proxy"), "proxies", time.Now()))
			}, nil)
		}},
}

func (f *fault) shiftClock(by time.Duration) {
	f.undoAtEnd(machine.ShiftClock(f.victim.PID(), by))
	now, err := f.victim.readClock()
	f.must(expect((time.Until(now)-by).Abs() < time.Minute, "the clock of %s shows %s (%v)", f.victim.name, now, err))
}

// expireCertificate gives the victim a certificate that expires within seconds, and resets the victim's connections
// after the expiry. A replica would not load a certificate that has already expired.
func (f *fault) expireCertificate(name, authority string, port uint16) {
	f.undoAtEnd(f.victim.issueCertificates, nil)
	var end time.Time
	f.confirmEffect("the certificate", func() error {
		end = time.Now().Add(2 * time.Second).Truncate(time.Second)
		f.must(f.keys.setCertExpiry(filepath.Join(f.victim.dir, name), authority, end))
		return expect(f.servedCertExpiry(port).Equal(end), "%s does not show it", f.victim.name)
	})
	pause(f.ctx, time.Until(end)+time.Second)
	f.resetConnections(f.flowsOf(f.victim)...)
}

// servedCertExpiry returns the expiry of the certificate that the victim presents on a port, or the zero time.
func (f *fault) servedCertExpiry(port uint16) (end time.Time) {
	c, err := f.victim.Host.Dial(f.ctx, "tcp", f.victim.Host.Addr(port))
	if err != nil {
		return end
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(f.limits.request))
	// No CA is trusted, so the handshake fails, and its error contains the certificate.
	err = tls.Client(c, &tls.Config{ServerName: "localhost", RootCAs: x509.NewCertPool()}).Handshake()
	if failure, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		end = failure.UnverifiedCertificates[0].NotAfter
	}
	return end
}

// setCertExpiry signs the certificate in the file base.crt again, with a new expiry.
func (k keyDir) setCertExpiry(base, authority string, end time.Time) error {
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
