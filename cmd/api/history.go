package api

import (
	"cmp"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/fleetgate/fleetgate/translate/changes"
)

// Change is an entry of the history: an object whose compiled configuration changed. It names the object, although a
// change of another one, such as a Service, can be the reason.
type Change struct {
	Index     uint64    `json:"index"` // of the entry in the Raft log
	Time      time.Time `json:"time"`
	Cluster   string    `json:"cluster"`
	Namespace string    `json:"namespace,omitempty"`
	Kind      string    `json:"kind"`
	Name      string    `json:"name"`
	Action    string    `json:"action"`       // Created, Changed, Deleted
	By        string    `json:"by,omitempty"` // field manager or file, "" = unknown
	// Differences names the fields that changed, with their values. It is empty for Created and Deleted, and if nothing
	// changed for Envoy.
	Differences []string `json:"differences,omitempty"`
	// Details has the facts in each of Differences. It is empty for an operator's action.
	Details []changes.Difference `json:"details,omitempty"`
	// Operation is set if the entry is an operator's action. It is the path of the request after /v1/, such as
	// replicas/drain. By is then the user, Action is Changed, and Differences says what was done.
	Operation string `json:"operation,omitempty"`
	// Live is nil if the entry is nothing that proxies could run, or if the replica is of an earlier release.
	Live *Liveness `json:"live,omitempty"`
}

// The values of Change.Action.
const (
	Created = "Created"
	Changed = "Changed"
	Deleted = "Deleted"
)

// HistoryQuery selects entries of the history: the parameters of GET /v1/history. The zero value selects all of them.
type HistoryQuery struct {
	Cluster, Namespace, Kind, Name string // "" = any
	Host                           string // only what may serve it, and what that refers to; "" = all objects
	Since                          time.Time
	Limit                          int    // the newest ones; 0 = MaxChanges
	Continue                       uint64 // from the header Link of the previous page; 0 = the first page
	Actions                        bool   // only the actions of operators
}

// MaxChanges is the largest number of changes in one answer.
const MaxChanges = 5000

// Encode returns the query as URL parameters.
func (q HistoryQuery) Encode() string {
	v := url.Values{}
	for name, value := range map[string]string{"cluster": q.Cluster, "namespace": q.Namespace, "kind": q.Kind,
		"name": q.Name, "host": q.Host} {
		if value != "" {
			v.Set(name, value)
		}
	}
	if !q.Since.IsZero() {
		v.Set("since", q.Since.UTC().Format(time.RFC3339))
	}
	if q.Limit > 0 {
		v.Set("limit", strconv.Itoa(q.Limit))
	}
	if q.Continue > 0 {
		v.Set("continue", strconv.FormatUint(q.Continue, 10))
	}
	if q.Actions {
		v.Set("actions", "true")
	}
	return v.Encode()
}

// ParseHistoryQuery is the inverse of Encode. Its errors are for the author of the request.
func ParseHistoryQuery(parameters string) (HistoryQuery, error) {
	v, err := url.ParseQuery(parameters)
	if err != nil {
		return HistoryQuery{}, fmt.Errorf("the parameters cannot be read: %w", err)
	}
	q := HistoryQuery{Cluster: v.Get("cluster"), Namespace: v.Get("namespace"), Kind: v.Get("kind"), Name: v.Get("name"),
		Host: v.Get("host")}
	if since := v.Get("since"); since != "" {
		if q.Since, err = time.Parse(time.RFC3339, since); err != nil {
			return q, fmt.Errorf("since=%s: want a time such as 2026-12-24T18:00:00Z", since)
		}
	}
	if q.Continue, err = strconv.ParseUint(cmp.Or(v.Get("continue"), "0"), 10, 64); err != nil {
		return q, errToken
	}
	if q.Actions, err = strconv.ParseBool(cmp.Or(v.Get("actions"), "false")); err != nil {
		return q, fmt.Errorf("actions=%s: want true or false", v.Get("actions"))
	}
	q.Limit, err = parseLimit(v)
	return q, err
}

// parseLimit returns the parameter "limit", 0 if there is none.
func parseLimit(v url.Values) (int, error) {
	limit, err := strconv.Atoi(cmp.Or(v.Get("limit"), "0"))
	if err != nil || limit < 0 {
		return 0, fmt.Errorf("limit=%s: want a number", v.Get("limit"))
	}
	return limit, nil
}
