package v1alpha1

import (
	"errors"
	"fmt"
	"regexp"
)

// Refuse and Allow are the values of UnverifiedBackendTLS.
const Refuse = "Refuse"

// The values of ClientIPDetection.Trust.
const (
	TrustAllHeaders = "AllHeaders"
	TrustAddress    = "Address"
)

// validateTrust returns the errors of the fields that say how far proxies and backends are trusted.
func (s EnvoyFleetSpec) validateTrust() error {
	trust := value(value(s.ClientIPDetection, ClientIPDetection{}).Trust, TrustAllHeaders)
	return errors.Join(among("spec.clientIPDetection.trust", []string{TrustAllHeaders, TrustAddress}, trust),
		among("spec.unverifiedBackendTLS", []string{Allow, Refuse}, value(s.UnverifiedBackendTLS, Refuse)))
}

var (
	plainHeaderName = regexp.MustCompile(`^[-A-Za-z0-9]{1,64}$`)
	// noAddressHeader matches the headers that Envoy needs for something else, or that do not hold one plain address.
	noAddressHeader = regexp.MustCompile(`^(?i:x-forwarded-(for|proto|host|port|client-cert)|forwarded|x-envoy-.*|` +
		`x-request-id|host|connection|upgrade|te|content-length|transfer-encoding)$`)
)

func (h *AddressHeader) validate() error {
	const field = "spec.clientIPDetection.header"
	if !plainHeaderName.MatchString(h.Name) || noAddressHeader.MatchString(h.Name) {
		return fmt.Errorf("%s.name %.80q: name a header with one address, such as X-Real-IP, or use xForwardedFor",
			field, h.Name)
	}
	if len(h.TrustedCIDRs) == 0 {
		return fmt.Errorf("%s.trustedCIDRs: list the addresses of the proxies that set the header", field)
	}
	if _, err := parseRanges(h.TrustedCIDRs); err != nil {
		return fmt.Errorf("%s.trustedCIDRs: %w", field, err)
	}
	return nil
}
