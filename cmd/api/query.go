package api

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/labels"
)

// Objects is a group of objects that a view lists.
type Objects string

const (
	AllObjects   Objects = ""
	NoObjects    Objects = "none"
	Gateways     Objects = "gateways"
	ListenerSets Objects = "listenersets"
	Routes       Objects = "routes"
	Policies     Objects = "policies"
)

// Query selects the objects that a View lists: the parameters of GET /v1/view. The zero value selects all of them.
// Everything else, such as replicas, proxies and member clusters, is in every view.
type Query struct {
	Only                     Objects
	Cluster, Namespace, Name string // "" = any
	// omit live routes, which are then only counted in View.LiveRoutes, and the namespaces of clusters
	OmitLive bool
	Specs    bool // add the hashes of specs, for comparison with manifests
	// Fresh asks the member clusters whether they have newer versions of the objects than the replica. It needs Name.
	Fresh bool `json:",omitempty"`
	// Selector is a label selector of Kubernetes for Gateways, ListenerSets, routes and policies.
	Selector string `json:",omitempty"`
	// Limit is the largest number of objects in the view, 0 = all. Continue is View.Continue of the previous page. A
	// leader of an earlier release ignores both, and answers with all objects.
	Limit    int    `json:",omitempty"`
	Continue string `json:",omitempty"`
}

// Encode returns the query as URL parameters.
func (q Query) Encode() string {
	v := url.Values{}
	for name, value := range map[string]string{"only": string(q.Only), "cluster": q.Cluster, "namespace": q.Namespace,
		"name": q.Name, "selector": q.Selector, "continue": q.Continue} {
		if value != "" {
			v.Set(name, value)
		}
	}
	for name, value := range map[string]bool{"omitlive": q.OmitLive, "specs": q.Specs, "fresh": q.Fresh} {
		if value {
			v.Set(name, "true")
		}
	}
	if q.Limit > 0 {
		v.Set("limit", strconv.Itoa(q.Limit))
	}
	return v.Encode()
}

// ParseQuery is the inverse of Encode. Its errors are for the author of the request.
func ParseQuery(parameters string) (Query, error) {
	v, err := url.ParseQuery(parameters)
	if err != nil {
		return Query{}, fmt.Errorf("the parameters cannot be read: %w", err)
	}
	q := Query{Only: Objects(v.Get("only")), Cluster: v.Get("cluster"), Namespace: v.Get("namespace"),
		Name: v.Get("name"), Selector: v.Get("selector"), Continue: v.Get("continue")}
	if _, err := labels.Parse(q.Selector); err != nil {
		return Query{}, fmt.Errorf("selector=%s: %w", q.Selector, err)
	}
	if known := []Objects{NoObjects, Gateways, ListenerSets, Routes, Policies}; q.Only != AllObjects &&
		!slices.Contains(known, q.Only) {
		return Query{}, fmt.Errorf("only=%s: want one of %q", q.Only, known)
	}
	for name, into := range map[string]*bool{"omitlive": &q.OmitLive, "specs": &q.Specs, "fresh": &q.Fresh} {
		if value := v.Get(name); value != "" {
			if *into, err = strconv.ParseBool(value); err != nil {
				return Query{}, fmt.Errorf("%s=%s: want true or false", name, value)
			}
		}
	}
	if q.Fresh && q.Name == "" {
		return Query{}, errors.New("fresh=true needs a name")
	}
	if _, err := ParsePosition(q.Continue); err != nil {
		return Query{}, err
	}
	q.Limit, err = parseLimit(v)
	return q, err
}

// Selects reports whether the query asks for an object.
func (q Query) Selects(kind Objects, cluster, namespace, name string) bool {
	return (q.Only == AllObjects || q.Only == kind) && (q.Cluster == "" || q.Cluster == cluster) &&
		(q.Namespace == "" || q.Namespace == namespace) && (q.Name == "" || q.Name == name)
}
