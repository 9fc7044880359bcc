package keys

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"sync/atomic"

	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// Edge replicas hold none of the Raft group's private keys, but they are affected when the seal key or the proxy CA is
// rotated. The CA for traffic between clusters is derived from the seal key, and edge replicas verify the group's
// certificates against the proxy CA.

// The name of the ConfigMap that edge replicas mount, and the key in it that --group-ca points to.
const edgeConfigMap, edgeConfigMapKey = "fleetgate-edge", "group.pem"

// keyNotice tells an edge replica about the keys of the group.
type keyNotice struct {
	Version keyset.Version
	State   keyset.State
	// Authority is the CA bundle that --group-ca should hold. It is nil until the first rotation.
	Authority []byte `json:",omitempty"`
}

// EncodeKeyNotice returns the encoded keyNotice for edge replicas.
func (k *Keyring) EncodeKeyNotice() []byte {
	set := k.set.Load()
	n := keyNotice{Version: set.Version, State: set.State}
	if set.Serial > 0 {
		n.Authority = set.ProxyBundle()
	}
	b, _ := json.Marshal(n) // Strings and numbers always encode.
	return b
}

// Edge tracks the group's keys on an edge replica.
type Edge struct {
	GroupCA   string                                  // GroupCA is the file with the group's CA certificates.
	Home      func() (*installation.Namespace, error) // Home connects to the namespace of the edge replicas.
	Connected func() bool                             // Connected reports whether the group sends this replica updates.
	// Credentials returns the credentials of the connected proxies.
	Credentials func() []xds.Credentials

	notice            atomic.Pointer[keyNotice]
	configMapWriteErr atomic.Pointer[error] // configMapWriteErr says why the ConfigMap could not be written.
}

// StoreKeyNotice decodes and stores a keyNotice that the group has sent.
func (e *Edge) StoreKeyNotice(b []byte) error {
	var n keyNotice
	if err := json.Unmarshal(b, &n); err != nil {
		return fmt.Errorf("decoding the group's notice about its keys: %w", err)
	}
	e.notice.Store(&n)
	return nil
}

// hasGroupCA reports whether --group-ca holds the CA bundle of a notice.
func (e *Edge) hasGroupCA(n *keyNotice) bool {
	if n == nil || n.Authority == nil {
		return true
	}
	have, err := os.ReadFile(e.GroupCA)
	return err == nil && bytes.Equal(bytes.TrimSpace(have), bytes.TrimSpace(n.Authority))
}

// Follow keeps the Raft group's CA certificates up to date in the ConfigMap that the edge replicas mount, until ctx is
// done. Both running and new pods read the certificates from that ConfigMap.
func (e *Edge) Follow(ctx context.Context) error {
	home, err := e.Home()
	if err != nil {
		return err
	}
	loop.Every(ctx, PollInterval, func() {
		n := e.notice.Load()
		if !e.Connected() || e.hasGroupCA(n) {
			return
		}
		if err := home.SetEntry(ctx, edgeConfigMap, edgeConfigMapKey, string(n.Authority)); err != nil {
			e.configMapWriteErr.Store(&err)
			return
		}
		e.configMapWriteErr.Store(nil)
	})
	return nil
}

// Report returns this edge replica's keyset.Report as JSON, or nil if no key is being rotated.
func (e *Edge) Report() []byte {
	n := e.notice.Load()
	if n == nil || n.State.Key == "" {
		return nil
	}
	report := keyset.Report{Version: n.Version,
		Proxies: proxyConfirmations(&keyset.Set{State: n.State}, e.Credentials, true)}
	if !e.hasGroupCA(n) {
		report.Problem = "its file --group-ca does not hold the group's authorities yet"
		if err := e.configMapWriteErr.Load(); err != nil {
			report.Problem = fmt.Sprintf("%v; apply what fleetgate cluster edge prints", *err)
		}
	}
	b, _ := json.Marshal(report) // Strings and numbers always encode.
	return b
}

// addEdgeReports adds the reports of edge replicas to a survey. An edge replica may report only the proxies of its own
// cluster. A report that cannot be decoded confirms nothing.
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
