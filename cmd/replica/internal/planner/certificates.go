package planner

import (
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// noteCertificates adds a note for each certificate problem that would exist after the change. It checks the Gateways
// and ListenerSets that change or whose Secrets or client CAs change, and the hostnames of changed routes. For CAs and
// client certificates, it notes only new problems. newer holds the records that the change writes.
func (c *comparison) noteCertificates(newer map[record.Key]*record.Content, now time.Time) {
	changes := func(k record.Key) bool { return newer[k] != nil }
	owners := slices.DeleteFunc(c.after.SortedKeys(record.KindGateway, record.KindListenerSet), func(k record.Key) bool {
		return !changes(k) && !slices.ContainsFunc(c.clientCAsOf(k), changes) &&
			!slices.ContainsFunc(problems.DeclaredListeners(c.after.State, k),
				func(l record.Listener) bool {
					return slices.ContainsFunc(l.SecretKeys, changes)
				})
	})
	var hosts []problems.Host
	for _, route := range c.after.Routes() {
		for _, h := range problems.TLSHostsOfRoute(c.after.State, route) {
			if _, found := slices.BinarySearchFunc(owners, h.Owner, record.Key.Compare); found || changes(route) {
				hosts = append(hosts, h)
			}
		}
	}
	live := problems.ServedCertificates(c.before.State, c.Decrypt)
	read := func(k record.Key) (problems.Certificate, bool) {
		compiled, _ := c.certificates.Load(string(translate.SecretContext(k)))
		served, _ := c.after.InEffect("", k)
		secret, isSecret := served.Value.(*record.Secret)
		if chain, ok := compiled.([]byte); ok && isSecret {
			return problems.ReadCertificate(k, chain, secret.Issuers)
		}
		return live(k)
	}
	for _, f := range problems.CertificateFindings(c.after.State, owners, hosts, read, now) {
		c.addNote("%s", f)
	}
	for _, k := range c.after.SortedKeys(record.KindGateway, record.KindPolicy) {
		after := problems.PeersToCheck(c.after.State, k, read).Findings(now)
		if len(after) == 0 {
			continue
		}
		before := problems.PeersToCheck(c.before.State, k, live).Findings(now)
		for _, f := range after {
			if !slices.ContainsFunc(before, func(old api.Finding) bool { return old.String() == f.String() }) {
				c.addNote("%s", f)
			}
		}
	}
}

// clientCAsOf returns the records of the CAs with which a Gateway would verify clients after the change.
func (c *comparison) clientCAsOf(k record.Key) (out []record.Key) {
	served, _ := c.after.InEffect("", k)
	g, isGateway := served.Value.(*record.Gateway)
	if !isGateway || g.Frontend == nil {
		return nil
	}
	for _, port := range append(slices.Clip(g.Frontend.PerPort), record.PortValidation{Clients: g.Frontend.Default}) {
		if port.Clients != nil {
			out = append(out, port.Clients.Trust...)
		}
	}
	return out
}
