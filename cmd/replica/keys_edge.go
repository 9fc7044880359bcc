package replica

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"sync/atomic"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Edge replicas have none of the group's keys, but depend on two: the authority for traffic between clusters is derived
// from the seal key, and they verify the group with the authority of proxies.

// The ConfigMap and its entry that edge replicas mount as --group-ca.
const edgeMap, edgeMapEntry = "fleetgate-edge", "group.pem"

// keyNotice tells an edge replica about the keys of the group.
type keyNotice struct {
	Version keyset.Version
	State   keyset.State
	// Authority is what --group-ca should hold. It is nil until a key was rotated.
	Authority []byte `json:",omitempty"`
}

// edgeKeys is what an edge replica knows about the keys of the group.
type edgeKeys struct {
	notice  atomic.Pointer[keyNotice]
	refused atomic.Pointer[error] // why the ConfigMap could not be written
}

// keyNotice returns the notice for edge replicas.
func (r *replica) keyNotice() []byte {
	set := r.keys.set.Load()
	n := keyNotice{Version: set.Version, State: set.State}
	if set.Serial > 0 {
		n.Authority = set.ProxyBundle()
	}
	b, _ := json.Marshal(n) // it consists of strings and numbers
	return b
}

// takeKeyNotice keeps a notice of the group.
func (r *replica) takeKeyNotice(b []byte) error {
	var n keyNotice
	if err := json.Unmarshal(b, &n); err != nil {
		return fmt.Errorf("decoding the group's notice about its keys: %w", err)
	}
	r.edgeKeys.notice.Store(&n)
	return nil
}

// hasGroupCA reports whether --group-ca holds what a notice asks for.
func (r *replica) hasGroupCA(n *keyNotice) bool {
	if n == nil || n.Authority == nil {
		return true
	}
	have, err := os.ReadFile(r.cfg.GroupCA)
	return err == nil && bytes.Equal(bytes.TrimSpace(have), bytes.TrimSpace(n.Authority))
}

// followGroupCA writes the group's authorities to the ConfigMap of the edge replicas, where new pods find them too.
func (r *replica) followGroupCA(ctx context.Context) error {
	home, err := r.cfg.home()
	if err != nil {
		return err
	}
	loop.Every(ctx, keysInterval, func() {
		n := r.edgeKeys.notice.Load()
		if !r.follower.Connected() || r.hasGroupCA(n) {
			return
		}
		if err := home.SetEntry(ctx, edgeMap, edgeMapEntry, string(n.Authority)); err != nil {
			r.edgeKeys.refused.Store(&err)
			return
		}
		r.edgeKeys.refused.Store(nil)
	})
	return nil
}

// keyReport returns the report of this edge replica, or nil if no key is being rotated.
func (r *replica) keyReport() []byte {
	n := r.edgeKeys.notice.Load()
	if n == nil || n.State.Key == "" {
		return nil
	}
	report := keyset.Report{Version: n.Version, Proxies: r.proxiesWithKeys(&keyset.Set{State: n.State})}
	if !r.hasGroupCA(n) {
		report.Problem = "its file --group-ca does not hold the group's authorities yet"
		if err := r.edgeKeys.refused.Load(); err != nil {
			report.Problem = fmt.Sprintf("%v; apply what fleetgate cluster edge prints", *err)
		}
	}
	b, _ := json.Marshal(report) // it consists of strings and numbers
	return b
}

// addEdgeReports adds the reports of edge replicas to a survey. An edge replica speaks only for the proxies of its own
// cluster, and a report that cannot be decoded confirms nothing.
func addEdgeReports(survey keyset.Survey, reports map[string]map[string]json.RawMessage) {
	for cluster, pods := range reports {
		if survey.Edges[cluster] == nil {
			survey.Edges[cluster] = map[string]keyset.Report{}
		}
		for pod, text := range pods {
			var report keyset.Report
			if json.Unmarshal(text, &report) != nil {
				report = keyset.Report{}
			}
			report.Proxies = slices.DeleteFunc(report.Proxies, func(p keyset.Proxy) bool {
				of, _, _ := record.SplitName(p.Fleet)
				return of != cluster
			})
			survey.Edges[cluster][pod] = report
		}
	}
}
