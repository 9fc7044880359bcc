// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
)

// resultOf classifies the error of a login or a refresh.
func resultOf(err error) traffic.LoginResult {
	switch {
	case err == nil:
		return traffic.LoginOK
	case isTransient(err):
		return traffic.LoginError
	}
	return traffic.LoginRefused
}

// causeOf classifies the error of a request for a provider's discovery document or keys. It returns "" for nil.
func causeOf(err error) traffic.ProviderCause {
	status, _ := errors.AsType[statusError](err)
	switch {
	case err == nil:
		return ""
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return traffic.ProviderUnknownCA
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return traffic.ProviderBadCertificate
	case errors.As(err, new(*http.MaxBytesError)):
		return traffic.ProviderBadAnswer
	case errors.Is(err, errNoResponse) || status >= 500 || status == http.StatusTooManyRequests:
		return traffic.ProviderUnreachable
	}
	return traffic.ProviderBadAnswer
}
