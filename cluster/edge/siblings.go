package edge

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
)

// CopyPath is the URL path at which an edge replica tells the other edge replicas in its cluster how up to date its
// records are. The response is a Copy.
const CopyPath = "/v1/edge/copy"

// Copy tells how up to date an edge replica's records are. It holds nothing confidential, so it is served without
// authentication.
type Copy struct {
	Group string `json:"group"`
	Index uint64 `json:"index"`
	Fed   bool   `json:"fed"` // the edge replica's records are up to date with the group
	// NoEndpoints means that the edge replica does not watch the endpoints of its cluster.
	NoEndpoints bool `json:"noEndpoints,omitempty"`
}

// maxUpToDateAge is the configuration age below which an edge replica counts as up to date. A lagging replica redirects
// its proxies only if another replica is up to date, and only at a much higher age. So if all replicas fall behind
// together, each keeps its proxies.
const maxUpToDateAge = 3 * time.Second

// Stale returns nil if this edge replica is up to date, and otherwise an error that says why not. Proxies gain nothing
// by moving to a stale replica.
func (f *Follower) Stale() error {
	switch {
	case !f.Connected():
		return fmt.Errorf("this edge replica gets no changes: %w", ErrAway)
	case f.configurationAge() >= maxUpToDateAge:
		return errors.New("this edge replica is not known to serve the newest changes")
	}
	return nil
}

// ServeCopy answers a request for CopyPath.
func (f *Follower) ServeCopy(w http.ResponseWriter, _ *http.Request) {
	_ = json.NewEncoder(w).Encode(Copy{Group: f.Store.ClusterID(), Index: f.Store.Applied(), Fed: f.Stale() == nil,
		NoEndpoints: f.HasEndpoints != nil && !f.HasEndpoints()})
}

// Siblings asks all edge replicas of a cluster, including this one, how up to date their records are.
type Siblings struct {
	// Address is the host:port at which the edge replicas issue certificates. The host resolves to all of them. An
	// empty Address means that there are no edge replicas.
	Address string
	TLS     func() (*tls.Config, error)
}

// Poll asks each edge replica how up to date its records are, and returns the responses that arrive before ctx is done.
// silent reports whether some edge replica may be running but cannot be reached.
func (s Siblings) Poll(ctx context.Context) (copies []Copy, silent bool) {
	if s.Address == "" {
		return nil, false
	}
	addresses, err := resolve(ctx, s.Address)
	if err != nil {
		var dns *net.DNSError
		return nil, !errors.As(err, &dns) || !dns.IsNotFound
	}
	type reply struct {
		Copy
		err error
	}
	replies := make(chan reply, len(addresses))
	for _, address := range addresses {
		go func() {
			var r reply
			r.err = contain.Call(nil, "asking an edge replica",
				func() error { return s.fetchSyncStatus(ctx, address, &r.Copy) })
			replies <- r
		}()
	}
	for range addresses {
		r := <-replies
		if r.err == nil {
			copies = append(copies, r.Copy)
		}
		var network *net.OpError
		silent = silent || errors.Is(r.err, context.DeadlineExceeded) ||
			errors.As(r.err, &network) && network.Op == "dial" && !errors.Is(r.err, syscall.ECONNREFUSED)
	}
	return copies, silent
}

func (s Siblings) fetchSyncStatus(ctx context.Context, address string, into *Copy) error {
	config, err := s.TLS()
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+CopyPath, http.NoBody)
	if err != nil {
		return err
	}
	resp, err := (&http.Transport{TLSClientConfig: config, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	return json.NewDecoder(io.LimitReader(resp.Body, 1<<10)).Decode(into) // Earlier releases answer with plain text.
}

// resolve looks up the host of a host:port address, and returns one ip:port for each result.
func resolve(ctx context.Context, address string) ([]string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	all, err := net.DefaultResolver.LookupHost(ctx, host)
	for i, ip := range all {
		all[i] = net.JoinHostPort(ip, port)
	}
	return all, err
}
