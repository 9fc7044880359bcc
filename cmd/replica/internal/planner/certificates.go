package planner

import (
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// noteCertificates notes what would be wrong with the certificates of the Gateways and ListenerSets that change, or
// whose Secrets do. newer has the records that the change writes.
func (c *comparison) noteCertificates(newer map[record.Key]*record.Content, now time.Time) {
	changes := func(k record.Key) bool { return newer[k] != nil }
	owners := slices.DeleteFunc(c.after.SortedKeys(record.KindGateway, record.KindListenerSet), func(k record.Key) bool {
		return !changes(k) && !slices.ContainsFunc(c.listenersOf(k), func(l record.Listener) bool {
			return slices.ContainsFunc(l.SecretKeys, changes)
		})
	})
	live := problems.Served(c.before.State, c.Open)
	read := func(k record.Key) (problems.Certificate, bool) {
		compiled, _ := c.certificates.Load(string(translate.SecretContext(k)))
		if certificate, ok := compiled.(problems.Certificate); ok {
			certificate.Secret = k
			return certificate, true
		}
		return live(k)
	}
	for _, f := range problems.OfCertificates(c.after.State, owners, read, now) {
		c.note("%s", f)
	}
}

func (c *comparison) listenersOf(k record.Key) []record.Listener {
	served, _ := c.after.InEffect("", k)
	switch owner := served.Value.(type) {
	case *record.Gateway:
		return owner.Listeners
	case *record.ListenerSet:
		return owner.Listeners
	}
	return nil
}
