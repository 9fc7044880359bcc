// SPDX-License-Identifier: Apache-2.0

package hostview

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// MaxPageSize is the largest, and the default, number of hostnames on a Page.
const MaxPageSize = 1000

// ListQuery holds the parameters of GET /v1/hosts.
type ListQuery struct {
	Text     string `json:"text,omitempty"` // a part of the hostnames
	Cluster  string `json:"cluster,omitempty"`
	Problems bool   `json:"problems,omitempty"` // only the hostnames that have findings
	Limit    int    `json:"limit"`
	Continue string `json:"continue,omitempty"`
}

// ParseListQuery parses the parameters of GET /v1/hosts. Its errors are meant for the client.
func ParseListQuery(parameters string) (ListQuery, error) {
	v, err := url.ParseQuery(parameters)
	if err != nil {
		return ListQuery{}, fmt.Errorf("the parameters cannot be read: %w", err)
	}
	q := ListQuery{Text: strings.ToLower(v.Get("q")), Cluster: v.Get("cluster"), Limit: MaxPageSize,
		Continue: v.Get("continue")}
	if text := v.Get("problems"); text != "" {
		if q.Problems, err = strconv.ParseBool(text); err != nil {
			return q, fmt.Errorf("problems=%s: want true or false", text)
		}
	}
	if text := v.Get("limit"); text != "" {
		if q.Limit, err = strconv.Atoi(text); err != nil || q.Limit < 1 || q.Limit > MaxPageSize {
			return q, fmt.Errorf("limit=%s: want a number from 1 to %d", text, MaxPageSize)
		}
	}
	return q, nil
}

// Query holds the parameter of GET /v1/host.
type Query struct {
	Name string `json:"name"` // a hostname in lower case, a wildcard, or AnyHost
}

// ParseQuery parses the parameter of GET /v1/host. Of a URL, it takes the host. Its errors are meant for the client.
func ParseQuery(parameters string) (Query, error) {
	v, err := url.ParseQuery(parameters)
	if err != nil {
		return Query{}, fmt.Errorf("the parameters cannot be read: %w", err)
	}
	search, err := api.ParseSearchQuery(url.Values{"q": {v.Get("name")}}.Encode())
	if err != nil || hasMisplacedWildcard(search.Text) {
		return Query{}, errors.New("want a hostname of at most 253 characters, such as shop.example.com or *.example.com")
	}
	return Query{Name: search.Text}, nil
}

func hasMisplacedWildcard(hostname string) bool {
	return hostname != AnyHost && strings.Contains(strings.TrimPrefix(hostname, "*."), "*")
}
