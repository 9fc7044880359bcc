package api

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/translate/explain"
)

// Explanation says how the proxies of a Gateway answer a request or a connection. The Gateways that have a route for it
// are listed. If there is none, those are listed that have its port, or else the one that the query names.
type Explanation struct {
	Cluster   string `json:"cluster"`
	Namespace string `json:"namespace"`
	Gateway   string `json:"gateway"`
	Listener  string `json:"listener,omitempty"` // of an HTTPS, TLS or TCP port
	Hostname  string `json:"hostname"`           // the most specific one that matches
	Route     string `json:"route"`              // Kind namespace/name, rule N, match N; "" = none
	Answer    string `json:"answer"`             // what the proxies do, in words
	// RouteRef and Rule are the object and the rule in Route; nil = there is none.
	RouteRef *Ref `json:"routeRef,omitempty"`
	Rule     int  `json:"rule,omitempty"`
	// Others are further routes that match, but have a lower precedence.
	Others []string `json:"others,omitempty"`

	// Outcomes are what the proxies do, provided that all of Requires is met. Their shares add up to 100 percent.
	Outcomes []explain.Outcome     `json:"outcomes,omitempty"`
	Requires []explain.Requirement `json:"requires,omitempty"`
	Notes    []string              `json:"notes,omitempty"`
	// Failure is why clients refuse the certificate of the listener, or cannot log in; nil = neither.
	Failure *Finding `json:"failure,omitempty"`
	// Policies apply to the request: from the Gateway's to the rule's, and then those of the backends.
	Policies []explain.Policy `json:"policies,omitempty"`
	// Index is what a proxy must have acknowledged to answer like this.
	Index uint64 `json:"index,omitempty"`
	// Behind are the proxies that may answer otherwise. Only fleetgate explain sets it, from the leader's view.
	Behind []string `json:"behind,omitempty"`
}

// ExplainQuery is a request to be explained: the parameters of GET /v1/explain.
type ExplainQuery struct {
	Cluster, Namespace, Gateway string // "" = any
	Method                      string
	URL                         *url.URL
	Header                      []string // Name: value
	From                        string   // IP address of the client, "" = unknown
}

// Encode returns the query as URL parameters.
func (q ExplainQuery) Encode() string {
	v := url.Values{"url": {q.URL.String()}, "method": {q.Method}, "header": q.Header}
	for name, value := range map[string]string{"cluster": q.Cluster, "namespace": q.Namespace, "gateway": q.Gateway,
		"from": q.From} {
		if value != "" {
			v.Set(name, value)
		}
	}
	return v.Encode()
}

// ParseExplainQuery is the inverse of Encode. Its errors are for the author of the request.
func ParseExplainQuery(parameters string) (q ExplainQuery, err error) {
	v, err := url.ParseQuery(parameters)
	if err != nil {
		return q, fmt.Errorf("the parameters cannot be read: %w", err)
	}
	q = ExplainQuery{Cluster: v.Get("cluster"), Namespace: v.Get("namespace"), Gateway: v.Get("gateway"),
		Method: v.Get("method"), Header: v["header"], From: v.Get("from")}
	if q.URL, err = url.Parse(v.Get("url")); err != nil {
		return q, fmt.Errorf("the URL cannot be read: %w", err)
	}
	return q, q.Check()
}

// Check returns an error if the request is incomplete.
func (q ExplainQuery) Check() error {
	if !slices.Contains([]string{"http", "https", "tls", "tcp", "udp"}, q.URL.Scheme) || q.URL.Hostname() == "" {
		return errors.New("want a URL such as https://shop.example.com/api; its scheme may also be tls, tcp or udp")
	}
	if port := q.URL.Port(); port != "" || q.URL.Scheme == "tcp" || q.URL.Scheme == "udp" {
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return fmt.Errorf("%s needs a port from 1 to 65535", q.URL)
		}
	}
	if _, err := netip.ParseAddr(q.From); err != nil && q.From != "" {
		return fmt.Errorf("%q: want the IP address of a client", q.From)
	}
	for _, h := range q.Header {
		if name, _, ok := strings.Cut(h, ":"); !ok || name == "" {
			return fmt.Errorf("%q: want a header such as \"x-beta: 1\"", h)
		}
	}
	return nil
}
