// SPDX-License-Identifier: Apache-2.0

// Package endpoint reads and writes the DNSEndpoints from which external-dns makes DNS records.
package endpoint

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

const (
	managedLabel       = "fleetgate.io/dns"
	borrowsLabel       = "fleetgate.io/borrows-wildcard"
	annotationHostname = "fleetgate.io/hostname"
	annotationGateways = "fleetgate.io/gateways"
	annotationChecks   = "fleetgate.io/checks"
	annotationVersion  = "fleetgate.io/version"
)

// Object is the DNSEndpoint of one hostname.
type Object struct {
	Hostname string
	// Gateways groups the addresses in Records by fleet name. A new leader inherits only Gateways, Borrows and Checks.
	Gateways          map[string][]string
	Borrows           bool   // Borrows means that the Gateways of the hostname's wildcard count as its own.
	Checks            string // Checks holds the access checks of the hostname's routes, and outlasts the routes.
	Records           []Record
	ReadByExternalDNS bool // ReadByExternalDNS means that external-dns has seen this generation.
	// Version is zero except in the one DNSEndpoint that holds the version of its cluster's copy: see package copies.
	Version uint64
}

// IsCopyOf reports whether two DNSEndpoints are the same but for their status. Either may be nil.
func (o *Object) IsCopyOf(other *Object) bool {
	if o == nil || other == nil {
		return o == other
	}
	a, b := *o, *other
	a.ReadByExternalDNS = b.ReadByExternalDNS
	return reflect.DeepEqual(a, b)
}

// Targets returns the distinct targets of all records, sorted.
func (o *Object) Targets() (out []string) {
	for _, r := range o.Records {
		out = append(out, r.Targets...)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Record is an entry of spec.endpoints.
type Record struct {
	Name       string     `json:"dnsName"`
	Type       string     `json:"recordType"`
	Targets    []string   `json:"targets"`
	TTL        int64      `json:"recordTTL"` // TTL is in seconds.
	Set        string     `json:"setIdentifier,omitempty"`
	Properties []Property `json:"providerSpecific,omitempty"`
}

// Property is a setting that only one DNS provider reads.
type Property struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Name returns the object name of a hostname's DNSEndpoint. The name has at most 63 characters, because external-dns
// repeats it in a TXT record, whose strings are limited to 255 characters.
func Name(hostname string) string {
	readable, sum := strings.Replace(hostname, "*", "wildcard", 1), sha256.Sum256([]byte(hostname))
	return fmt.Sprintf("%s-%x", strings.TrimRight(readable[:min(len(readable), 42)], ".-"), sum[:10])
}

// manifest has the fields of a DNSEndpoint that Fleetgate uses.
type manifest struct {
	metav1.TypeMeta `json:",inline"`
	Metadata        metav1.ObjectMeta `json:"metadata"`
	Spec            struct {
		Endpoints []Record `json:"endpoints,omitempty"`
	} `json:"spec"`
}

func encode(o *Object) ([]byte, error) {
	gateways, err := json.Marshal(o.Gateways)
	if err != nil {
		return nil, err
	}
	m := manifest{TypeMeta: metav1.TypeMeta{APIVersion: dnsEndpointResource.GroupVersion().String(), Kind: "DNSEndpoint"},
		Metadata: metav1.ObjectMeta{Name: Name(o.Hostname), Labels: map[string]string{managedLabel: "true"},
			Annotations: map[string]string{annotationHostname: o.Hostname, annotationGateways: string(gateways)}}}
	// Always write these fields, because server-side apply cannot remove a field that another manager also owns.
	m.Metadata.Labels[borrowsLabel] = strconv.FormatBool(o.Borrows)
	m.Metadata.Annotations[annotationChecks] = o.Checks
	if o.Version > 0 {
		m.Metadata.Annotations[annotationVersion] = strconv.FormatUint(o.Version, 10)
	}
	m.Spec.Endpoints = o.Records
	return json.Marshal(m)
}

// decode converts a DNSEndpoint to an Object, leaving out the fields that it cannot parse. Such an Object differs from
// the desired one, so the Publisher overwrites the damaged DNSEndpoint.
func decode(u *unstructured.Unstructured) *Object {
	observed, _, _ := unstructured.NestedInt64(u.Object, "status", "observedGeneration")
	annotations := u.GetAnnotations()
	out := &Object{Hostname: annotations[annotationHostname], ReadByExternalDNS: observed == u.GetGeneration(),
		Borrows: u.GetLabels()[borrowsLabel] == "true", Checks: annotations[annotationChecks]}
	if json.Unmarshal([]byte(annotations[annotationGateways]), &out.Gateways) != nil {
		out.Gateways = nil
	}
	if version, err := strconv.ParseUint(annotations[annotationVersion], 10, 63); err == nil {
		out.Version = version
	}
	var m manifest
	if runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &m) == nil {
		out.Records = m.Spec.Endpoints
	}
	return out
}
