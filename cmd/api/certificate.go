package api

import (
	"errors"
	"fmt"
	"net/url"
	"time"
)

// CertificateUse is the response to GET /v1/certificate: the certificate in a Secret, and the listeners that serve it.
type CertificateUse struct {
	// Certificate is nil if no listener serves a certificate from this Secret. Its Problem field covers only the
	// certificate's validity.
	Certificate *Certificate `json:"certificate,omitempty"`
	NotBefore   time.Time    `json:"notBefore,omitzero"`
	// Findings lists the problems of the certificate, and the listener hostnames that it does not cover.
	Findings      []Finding             `json:"findings"`
	Listeners     []CertificateListener `json:"listeners"` // truncated; listeners with a finding come first
	MoreListeners int                   `json:"moreListeners,omitempty"`
	// objects that this replica has not yet checked for problems
	Unchecked int `json:"unchecked,omitempty"`
}

// CertificateListener is a listener in a CertificateUse.
type CertificateListener struct {
	Owner    Ref    `json:"owner"` // a Gateway or a ListenerSet
	Name     string `json:"name"`
	Hostname string `json:"hostname,omitempty"`
	Port     int32  `json:"port"`
	Problem  string `json:"problem,omitempty"` // why clients refuse the certificate
}

// ParseCertificateQuery parses the parameters of GET /v1/certificate, and returns the Secret that they name. Its errors
// are meant for the client.
func ParseCertificateQuery(parameters string) (Ref, error) {
	v, err := url.ParseQuery(parameters)
	if err != nil {
		return Ref{}, fmt.Errorf("the parameters cannot be read: %w", err)
	}
	q := Ref{Cluster: v.Get("cluster"), Kind: "Secret", Namespace: v.Get("namespace"), Name: v.Get("name")}
	if q.Cluster == "" || q.Namespace == "" || q.Name == "" {
		return q, errors.New("a certificate needs the parameters cluster, namespace and name")
	}
	return q, nil
}
