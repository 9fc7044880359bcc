// SPDX-License-Identifier: Apache-2.0

package problems

import (
	"crypto/x509"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/pemfile"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Peers holds the CAs with which a Gateway, a policy or an XBackend verifies its peers, and the certificate that it
// presents to backends. All its findings are warnings, because it is unknown whether any peer depends on the faulty
// part.
type Peers struct {
	owner     api.Ref
	bundles   []bundle
	presented []Certificate
}

// bundle holds the CAs of one ConfigMap, Secret or ClusterTrustBundle.
type bundle struct {
	source      record.Cause
	ignored     string // see record.Trust
	authorities []authority
	end         time.Time // when the last of its CAs expires
	// coveredAfter is the time after which the finding ClientCAExpired takes over; zero = never.
	coveredAfter time.Time
}

// PeersToCheck returns the Peers of the object with a key, or nil if the object has nothing to check.
func PeersToCheck(state *assemble.State, k record.Key, read CertificateReader) *Peers {
	var out Peers
	var secret *record.Key
	served, _ := state.InEffect("", k)
	switch r := served.Value.(type) {
	case *record.Gateway:
		out.owner, out.bundles, secret = refOf(k, "Gateway"), clientBundles(state, r.Frontend), r.ClientKey
	case *record.Policy:
		out.owner = api.Ref{Cluster: k.Cluster, Kind: r.Object.Kind, Namespace: k.Namespace, Name: r.Object.Name}
		out.bundles, secret = bundlesOf(r.Trust, r.Object.Kind != "AccessPolicy"), r.Secret
	}
	if secret != nil {
		out.presented = readCertificates([]record.Key{*secret}, read)
	}
	if out.bundles == nil && out.presented == nil {
		return nil
	}
	return &out
}

func clientBundles(state *assemble.State, f *record.Frontend) (out []bundle) {
	if f == nil {
		return nil
	}
	for _, port := range append(slices.Clip(f.PerPort), record.PortValidation{Clients: f.Default}) {
		if port.Clients == nil {
			continue
		}
		bundles := bundlesOf(trustIn(state, port.Clients.Trust), true)
		for _, b := range bundles {
			b.coveredAfter = slices.MaxFunc(bundles, func(a, b bundle) int { return a.end.Compare(b.end) }).end
			if port.Clients.AllowInsecure { // No client is refused.
				b.authorities = nil
			}
			out = append(out, b)
		}
	}
	return out
}

func trustIn(state *assemble.State, keys []record.Key) (out []record.Trust) {
	for _, k := range keys {
		served, _ := state.InEffect("", k)
		if t, ok := served.Value.(*record.Trust); ok {
			kind, name, _ := strings.Cut(k.Name, "/")
			out = append(out, record.Trust{PEM: t.PEM, Ignored: t.Ignored,
				Source: record.Cause{Kind: kind, Namespace: k.Namespace, Name: name}})
		}
	}
	return out
}

// bundlesOf parses CAs. Envoy trusts all of them together, whereas the agent uses each Trust on its own. bundlesOf
// skips the bundles that would bring the total size above record.MaxJudgedCAs.
func bundlesOf(all []record.Trust, forEnvoy bool) (out []bundle) {
	parsed, size := make([][]*x509.Certificate, len(all)), 0
	for i, t := range all {
		if size+len(t.PEM) <= record.MaxJudgedCAs {
			size += len(t.PEM)
			parsed[i] = pemfile.Read(t.PEM).Certificates
		}
	}
	for i, t := range all {
		together := parsed[i]
		if forEnvoy {
			together = slices.Concat(parsed...)
		}
		b := bundle{source: t.Source, ignored: t.Ignored, authorities: authoritiesOfBundle(parsed[i], together, forEnvoy)}
		if parsed[i] != nil {
			b.end = authorityOf(parsed[i]).end()
		}
		out = append(out, b)
	}
	return out
}

// Without returns the Peers without the CAs of the objects that satisfy a predicate. The receiver may be nil.
func (p *Peers) Without(is func(source record.Cause) bool) *Peers {
	if p == nil {
		return nil
	}
	out := *p
	out.bundles = slices.DeleteFunc(slices.Clone(p.bundles), func(b bundle) bool { return is(b.source) })
	return &out
}

// Findings returns the warnings that hold at a time. The receiver may be nil.
func (p *Peers) Findings(now time.Time) (out []api.Finding) {
	if p == nil {
		return nil
	}
	for _, b := range p.bundles {
		source := b.source.Kind + " " + path.Join(b.source.Namespace, b.source.Name) + ": "
		if b.ignored != "" {
			out = append(out, *warning(p.owner, "PEMBlockIgnored", source+b.ignored))
		}
		reason, what := judge(b.authorities, now)
		if reason != "" && (b.coveredAfter.IsZero() || !now.After(b.coveredAfter)) {
			out = append(out, *warning(p.owner, reason, source+what+
				", so peers with its certificates may be refused: replace it, or remove it"))
		}
	}
	for _, c := range p.presented {
		if f := c.findingAt(now, "backends"); f != nil {
			out = append(out, *warning(p.owner, f.Reason,
				fmt.Sprintf("Secret %s/%s: %s", c.Secret.Namespace, c.Secret.Name, f.Message)))
		}
	}
	return Distinct(out)
}

// Changes returns the times at which the Findings may change. The receiver may be nil.
func (p *Peers) Changes() (out []time.Time) {
	if p == nil {
		return nil
	}
	for _, b := range p.bundles {
		out = append(append(out, changesOf(b.authorities)...), b.end)
	}
	for _, c := range p.presented {
		out = append(out, c.Changes()...)
	}
	return out
}

// OfPEMFile returns a warning about the ignored blocks of a file, or "". Read errors are left to the code that needs
// the file.
func OfPEMFile(name string) string {
	text, _ := os.ReadFile(name)
	if w := pemfile.Read(text).Warning(); w != "" {
		return name + ": " + w
	}
	return ""
}
