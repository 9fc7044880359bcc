package api

import (
	"errors"
	"fmt"
	"net/url"
	"time"
)

// CertificateUse is the response to GET /v1/certificate: the certificate in a Secret, and the listeners that serve it.
type CertificateUse struct {
	// Certificate is nil if no listener serves one from this Secret. Its Problem is only about its validity.
	Certificate *Certificate `json:"certificate,omitempty"`
	NotBefore   time.Time    `json:"notBefore,omitzero"`
	// Findings are about the certificate, and about the hostnames of Listeners that it does not cover.
	Findings      []Finding             `json:"findings"`
	Listeners     []CertificateListener `json:"listeners"` // the first ones, beginning with those that have a finding
	MoreListeners int                   `json:"moreListeners,omitempty"`
	Unchecked     int                   `json:"unchecked,omitempty"` // objects that this replica has yet to examine
}

// CertificateListener is a listener in a CertificateUse.
type CertificateListener struct {
	Owner    Ref    `json:"owner"` // a Gateway or a ListenerSet
	Name     string `json:"name"`
	Hostname string `json:"hostname,omitempty"`
	Port     int32  `json:"port"`
	Problem  string `json:"problem,omitempty"` // the reason why clients refuse it
}

// ParseCertificateQuery returns the Secret that the parameters of GET /v1/certificate name. Its errors are for the
// author of the request.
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
