package assemble

import (
	"fmt"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Hostnames are case-insensitive, but Envoy compares the server name that a client sends with the names of certificates
// byte by byte: a client that asks for BLOG.example.com gets the first certificate of the chain. Envoy selects filter
// chains, however, by the lower-cased name. So a listener with several certificates has one chain for each name in a
// certificate, followed by a chain for all other names.

// certified is a filter chain of a listener for one name in its certificates, or for all other names.
type certified struct {
	name    string // suffix to the name of the listener's own chain
	host    string // server name that it matches, "" = all
	secrets []string
}

// names returns the server names that select the chain.
func (c certified) names() []string {
	if c.host == "" {
		return nil
	}
	return []string{c.host}
}

// hostsOf returns the names in a listener's certificates, each with the certificates that contain it, in the listener's
// order.
func (l *listener) hostsOf(secret secretOf) map[string][]string {
	if !l.terminates() || len(l.SecretKeys) < 2 {
		return nil
	}
	out := map[string][]string{}
	for _, k := range l.SecretKeys {
		s, _ := secret(k)
		if s == nil {
			continue
		}
		for _, host := range s.Hosts {
			out[host] = append(out[host], s.Name)
		}
	}
	return out
}

// maxCertified limits the filter chains of one listener: each has its own connection manager, and a certificate can
// have thousands of names.
const maxCertified = 100

// certifiedChains returns the chains of an HTTPS listener. The last chain matches all names that the others do not. A
// name that another listener of the port owns is left to that listener.
func (l *listener) certifiedChains() []certified {
	var out []certified
	for _, host := range slices.Sorted(maps.Keys(l.certificates)) {
		if len(out) == maxCertified {
			break // the last chain has the certificates of the remaining names too
		}
		if host != l.hostname && covers(l.hostname, host) && !l.ownedByOther(host) {
			out = append(out, certified{"#" + host, host, l.certificates[host]})
		}
	}
	return append(out, certified{host: l.hostname, secrets: l.Secrets})
}

// secretsFor returns all certificates of a listener, those that contain the given server name first.
func (l *listener) secretsFor(host string) []string {
	first := l.certificates[host]
	return append(slices.Clone(first), filter(l.Secrets, func(s string) bool { return !slices.Contains(first, s) })...)
}

// DefaultCertificates is the maximum number of certificates of a Gateway if Config does not set one. Each certificate
// costs memory in every Envoy of the fleet, and anyone who may attach a ListenerSet can add certificates to a Gateway
// that is not theirs.
const DefaultCertificates = 12000

// certificateBudget counts the certificates of a Gateway in the order of precedence of its listeners: first the
// Gateway's own, then those of its ListenerSets, oldest first.
type certificateBudget struct {
	max     int
	taken   map[record.Key]int // number of listeners that have each
	refused bool               // take has failed; the caller resets it
}

// take reports whether there is room for a certificate. A certificate that several listeners name counts once.
func (b *certificateBudget) take(k record.Key) bool {
	if b.taken[k] == 0 && len(b.taken) >= b.max {
		b.refused = true
		return false
	}
	b.taken[k]++
	return true
}

// release undoes take.
func (b *certificateBudget) release(keys []record.Key) {
	for _, k := range keys {
		tally(b.taken, k, -1)
	}
}

// budgetInOrder reports whether no listener has a certificate after an earlier owner found no room for one.
func (g *gateway) budgetInOrder() bool {
	if len(g.crowded) == 0 {
		return true
	}
	first := slices.MinFunc(slices.Collect(maps.Keys(g.crowded)), compareSets)
	for _, set := range slices.Backward(g.sets) {
		if set == first {
			break
		}
		if slices.ContainsFunc(set.listeners, func(l *listener) bool { return len(l.certified) > 0 }) {
			return false
		}
	}
	return true
}

func (b *certificateBudget) exceeded(k record.Key) *record.Problem {
	p := invalidCertificate(
		fmt.Sprintf("Secret %s/%s is not used: the Gateway has %d certificates, the limit for one Gateway (serve "+
			"--limit certificates=N); use one certificate for several names, or another Gateway", k.Namespace,
			k.Name, b.max))
	return &p
}
