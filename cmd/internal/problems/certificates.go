package problems

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"time"

	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Opener decrypts a sealed Secret.
type Opener func(sealed, additional []byte) ([]byte, error)

// Certificate is the period in which the certificate of a Secret is valid. It holds nothing else of the Secret, and is
// kept so that time can pass without the certificate being parsed again.
type Certificate struct {
	Secret      record.Key
	From, Until time.Time
}

// At returns the finding about a certificate that is not valid at a time, or nil.
func (c Certificate) At(now time.Time) *api.Finding {
	switch {
	case now.After(c.Until):
		return failure(c.Secret, "Secret", "CertificateExpired", "its certificate expired at "+
			c.Until.UTC().Format(time.RFC3339)+", so clients refuse it: renew it")
	case now.Before(c.From):
		return failure(c.Secret, "Secret", "CertificateNotYetValid", "its certificate is valid only from "+
			c.From.UTC().Format(time.RFC3339)+", so clients refuse it: check the clock of its issuer")
	}
	return nil
}

// OfListeners examines the certificates of a Gateway or a ListenerSet that is served. It returns their periods, and a
// finding for each listener whose hostname none of its certificates covers. It leaves out Secrets that cannot be used,
// since a condition of the listener reports them.
func OfListeners(state *assemble.State, k record.Key, open Opener) (periods []Certificate, found []api.Finding) {
	kind, listeners := listenersOf(state, k)
	for _, l := range listeners {
		var names []string
		read := 0
		for _, secret := range l.SecretKeys {
			if leaf := leafOf(state, secret, open); leaf != nil {
				periods = append(periods, Certificate{secret, leaf.NotBefore, leaf.NotAfter})
				names, read = append(names, leaf.DNSNames...), read+1
			}
		}
		if l.Hostname == "" || read == 0 || read < len(l.SecretKeys) ||
			slices.ContainsFunc(names, func(name string) bool { return covers(name, l.Hostname) }) {
			continue
		}
		found = append(found, *failure(k, kind, "HostnameNotCovered", fmt.Sprintf(
			"listener %s: its certificate is for %q, so clients of %s refuse it: issue one for that hostname",
			l.Name, names[:min(len(names), 5)], l.Hostname)))
	}
	return periods, found
}

func listenersOf(state *assemble.State, k record.Key) (kind string, _ []record.Listener) {
	served, _ := state.InEffect("", k)
	switch owner := served.Value.(type) {
	case *record.Gateway:
		if _, managed := state.GatewayStatus(k); managed {
			return "Gateway", owner.Listeners
		}
	case *record.ListenerSet:
		if s, _ := state.ListenerSetStatus(k); s.Valid {
			return "ListenerSet", owner.Listeners
		}
	}
	return "", nil
}

// covers reports whether a name in a certificate is valid for a listener's hostname, or for some of the hosts of a
// wildcard. The wildcard of a certificate stands for one label (RFC 9525, 6.3), that of a listener for any number.
func covers(name, hostname string) bool {
	name = strings.ToLower(name)
	if suffix, ok := strings.CutPrefix(hostname, "*"); ok {
		return strings.HasSuffix(name, suffix)
	}
	_, parent, _ := strings.Cut(hostname, ".")
	return name == hostname || name == "*."+parent
}

// leafOf returns the first certificate of a Secret, or nil if it has none.
func leafOf(state *assemble.State, k record.Key, open Opener) *x509.Certificate {
	served, _ := state.InEffect("", k)
	sealed, ok := served.Value.(*record.Secret)
	if !ok || len(sealed.Sealed) == 0 {
		return nil
	}
	plain, err := open(sealed.Sealed, translate.SecretContext(k))
	var secret tlsv3.Secret
	if err != nil || proto.Unmarshal(plain, &secret) != nil {
		return nil
	}
	chain := secret.GetTlsCertificate().GetCertificateChain().GetInlineBytes()
	for block, rest := pem.Decode(chain); block != nil; block, rest = pem.Decode(rest) {
		if leaf, err := x509.ParseCertificate(block.Bytes); err == nil {
			return leaf
		}
	}
	return nil
}
