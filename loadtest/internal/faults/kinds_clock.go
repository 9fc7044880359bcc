// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/loadtest/internal/certs"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

const year = 365 * 24 * time.Hour

var clockKinds = []*kind{
	{name: "clock-ahead", description: "a replica's clock jumps 50 minutes ahead, and back", weight: 2, persistent: true,
		inject: func(f *fault) { f.shiftClock(f.victim, 50*time.Minute) }},
	{name: "clock-behind", description: "a replica's clock jumps 50 minutes back, and ahead", weight: 2, persistent: true,
		inject: func(f *fault) { f.shiftClock(f.victim, -50*time.Minute) }},
	{name: "clock-years", description: "a replica's clock jumps past the end of all certificates, and it must reconnect",
		weight: 2, persistent: true, weakensQuorum: true,
		findingPattern: unresponsivePattern + "|VICTIM.*(certificate|clock)",
		manualFix:      "set the clock", inject: func(f *fault) {
			f.shiftClock(f.victim, 2*year)
			f.resetConnections(f.flowsOf(f.victim)...)
		}},
	{name: "clock-drawn", target: targetGroup, weight: 3, persistent: true,
		description: "the clocks of all replicas, or of an Envoy's pod or an edge replica, jump as drawn, and back",
		inject:      (*fault).shiftDrawnClocks},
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

func (t *trial) shiftClock(p *replica, by time.Duration) {
	t.undoAtEnd(machine.ShiftClock(p.PID(), by))
	t.must(checkClock(p.adminClient, "http://"+adminAddress+"/livez", by))
}

// checkClock returns an error unless the date of a server's response is off by the given time.
func checkClock(client *http.Client, url string, by time.Duration) error {
	resp, err := client.Get(url)
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	now, err := http.ParseTime(resp.Header.Get("Date"))
	return expect((time.Until(now)-by).Abs() < time.Minute, "the clock at %s shows %s (%v)", url, now, err)
}

// shiftDrawnClocks shifts some clocks within the validity of the certificates, and then resets connections, so that the
// certificates are checked again.
func (f *fault) shiftDrawnClocks() {
	whose := oneOf(f.draws, "all replicas", "an Envoy's pod", "an edge replica")
	by := oneOf(f.draws, -50*time.Minute, -5*time.Minute, 5*time.Minute, 2*time.Hour, 6*time.Hour)
	f.noteDrawn("%s by %v", whose, by)
	switch whose {
	case "all replicas":
		for _, p := range f.replicas {
			f.shiftClock(p, by)
		}
		f.resetConnections(f.flowsOf(f.victim)...)
		f.reconnectEnvoy(f.a, f.victim)
	case "an Envoy's pod":
		f.undoAtEnd(machine.ShiftClock(f.a.PID(), by))
		f.undoAtEnd(machine.ShiftClock(f.a.ChildPID(), by))
		f.confirmEffect("the jump", func() error { // Envoy dates its own 404, by a clock that it reads twice a second.
			return checkClock(f.a.client, fmt.Sprintf("http://%s:%d/", disposableHost, httpPort), by)
		})
		f.reconnectEnvoy(f.a, f.victim)
	case "an edge replica":
		p := f.awaitServerOf(f.e)
		f.shiftClock(p, by)
		f.resetConnections(machine.ConnectionFlows(p.Host, f.cluster.host, 0)...)
		f.reconnectEnvoy(f.e, p)
	}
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
