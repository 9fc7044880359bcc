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

// CopyPath is where an edge replica describes its copy to the other edge replicas of its cluster.
const CopyPath = "/v1/edge/copy"

// Copy describes the copy of an edge replica. It holds nothing confidential, so anyone may ask for it.
type Copy struct {
	Group string `json:"group"`
	Index uint64 `json:"index"`
	Fed   bool   `json:"fed"` // the edge replica is current
}

// currentAge is the age below which an edge replica is worth moving to. It is well below the age at which one sends
// its proxies away, so that replicas which fall behind together keep them.
const currentAge = 3 * time.Second

// Stale returns why this replica is no better than another one that is behind, or nil if it is current.
func (f *Follower) Stale() error {
	switch {
	case !f.Connected():
		return fmt.Errorf("this edge replica gets no changes: %w", ErrAway)
	case f.age() >= currentAge:
		return errors.New("this edge replica is not known to serve the newest changes")
	}
	return nil
}

// ServeCopy answers a request for CopyPath.
func (f *Follower) ServeCopy(w http.ResponseWriter, _ *http.Request) {
	_ = json.NewEncoder(w).Encode(Copy{Group: f.Store.ClusterID(), Index: f.Store.Applied(), Fed: f.Stale() == nil})
}

// Siblings asks the edge replicas of a cluster, including this one, about their copies.
type Siblings struct {
	Address string // host:port at which they issue certificates, with a name for all of them; "" = there are none
	TLS     func() (*tls.Config, error)
}

// Poll returns the copies of those that answer before ctx ends. silent means that one may be running, but cannot be
// reached.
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
			r.err = contain.Call(nil, "asking an edge replica", func() error { return s.ask(ctx, address, &r.Copy) })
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

func (s Siblings) ask(ctx context.Context, address string, into *Copy) error {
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
	return json.NewDecoder(io.LimitReader(resp.Body, 1<<10)).Decode(into) // an earlier release answers with text
}

// resolve returns the addresses that host:port stands for.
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
