// Package enroll exchanges a pod's service account token for the certificate that identifies its Envoy.
//
// Only the API server that signed the token can verify it: the replica has that server review it, for an audience that
// names the member cluster. The pod's identity (cluster, namespace, Gateway, pod) is derived from the review and from
// our own records, never from what the request claims. The Gateway is found by the token's service account, which only
// its fleet uses: fleet.Name is injective.
//
// An unavailable API server must not cost a fleet its certificates. So while no token can be reviewed, a certificate
// that is still valid can be renewed without a review, until MaxRenewal after the last successful review. The
// certificate is also kept on the pod's volume, so that a restarted container needs neither a replica nor an API
// server.
package enroll

import (
	"errors"
	"time"
)

// Life is how long a certificate is valid. MaxRenewal is how long after the last token review it can be renewed without
// another one.
const (
	Life       = 24 * time.Hour
	MaxRenewal = 7 * 24 * time.Hour
)

// requestTimeout is how long a pod waits for a replica, and reviewTimeout how long the replica waits for an API server.
// An API server that does not answer in that time counts as unavailable, which leaves time to renew the certificate
// without a review.
const requestTimeout, reviewTimeout = 10 * time.Second, 4 * time.Second

// Path is the URL path at which replicas issue certificates.
const Path = "/v1/proxy-certificate"

// ErrDenied means that a token or request is invalid, so that neither a retry nor another replica would help.
var ErrDenied = errors.New("denied")

// Pod is the pod that a token was issued to.
type Pod struct {
	Namespace, ServiceAccount string
	Name, UID                 string
	Gateway                   string // Gateway that the pod belongs to, by its chain of owner references; "" = none
}

// request is the body of a pod's request. The token is in the Authorization header.
type request struct {
	Cluster string `json:"cluster"`
	CSR     []byte `json:"csr"` // DER
	// Trusts are the fingerprints of the authorities that the pod trusts.
	Trusts []string `json:"trusts,omitempty"`
}

// response holds a PEM certificate.
type response struct {
	Certificate string `json:"certificate"`
}

// lifetime returns the validity of a certificate. A renewal keeps the start of the renewed certificate, so that no
// chain of renewals lasts longer than MaxRenewal. It returns false if that time is over.
func lifetime(now, began time.Time) (from, until time.Time, ok bool) {
	until = now.Add(Life)
	if last := began.Add(MaxRenewal); until.After(last) {
		until = last
	}
	return began, until, until.After(now)
}
