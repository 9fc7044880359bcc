package replica

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestDamagedStoreServesWhatCanBeRead: one flipped bit kept a replica from starting. While the other replicas were down
// too, proxies were not served at all.
func TestDamagedStoreServesWhatCanBeRead(t *testing.T) {
	t.Run("the others are down", func(t *testing.T) { servesWhatCanBeRead(t, freeport.Address(t)) })
	t.Run("there are no others", func(t *testing.T) { servesWhatCanBeRead(t) })
}

func servesWhatCanBeRead(t *testing.T, others ...string) {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	certs, err := pki.NewAuthorities(dir)
	if err == nil {
		err = certs.IssueReplica(dir, "r-0")
	}
	if err == nil {
		err = certs.IssueProxy(dir,
			xds.Identity{Cluster: replicatest.Cluster, Namespace: "default", Gateway: "gw", Proxy: "u1"}.URI())
	}
	if err = errors.Join(err, seal.Create(in(keyset.SealEntry))); err != nil {
		t.Fatal(err)
	}
	c := replicatest.NewCommitted(t)
	c.Put(replicatest.GatewayWith("8080"))
	c.Apply(store.Command{Fleet: &store.Fleet{Name: "f", Proxies: []string{"rotten-rotten"}}})
	c.Apply(store.Command{Put: &store.PutCommand{Proposer: "owner", Shard: 1, Epoch: 1, Seq: c.Seq + 1, Swept: true}})
	copyDamaged(t, c.DB, in("data/store/store.db"), []byte("rotten-rotten"))

	peer := freeport.Address(t)
	r := newReplica(Config{
		DataDir: in("data"), Pod: "r-0", Advertise: peer, RaftListen: peer,
		Peers:     append(others, peer),
		XDSListen: freeport.Address(t), SealKeyFile: in(keyset.SealEntry),
		PeerCert: in("peer.crt"), PeerKey: in("peer.key"), PeerCA: in("peers-ca.crt"), ProxyCert: in("xds.crt"),
		ProxyKey: in("xds.key"), ProxyCA: in("proxies-ca.crt"),
		ListenAddress: "0.0.0.0", ControllerNames: []string{replicatest.Controller},
	}, slog.New(slog.DiscardHandler))
	if err := r.loadCertificates(); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { _, err := r.openStore(ctx); ended <- err }()
	if names := listenersOf(t, r.cfg.XDSListen, in); len(names) != 1 {
		t.Errorf("a proxy gets listeners %v", names)
	}
	stop()
	if err := <-ended; !errors.Is(err, store.ErrCorrupt) {
		t.Errorf("stopped with %v", err)
	}
	if _, err := os.Stat(in("data/store/store.db")); err != nil {
		t.Errorf("the store was moved, although the group has no majority without it: %v", err)
	}
}

// copyDamaged copies a store to a file, and flips a bit in marker.
func copyDamaged(t *testing.T, db *store.Store, file string, marker []byte) {
	t.Helper()
	var b bytes.Buffer
	if _, err := db.WriteSnapshot(&b); err != nil {
		t.Fatal(err)
	}
	replicatest.WriteFile(t, file, string(bytes.ReplaceAll(b.Bytes()[:b.Len()-32], marker,
		append([]byte{marker[0] ^ 1}, marker[1:]...))))
}

// listenersOf connects as a proxy, and retries until it receives listeners. It returns their names.
func listenersOf(t *testing.T, address string, in func(string) string) (names []string) {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(in("proxy.crt"), in("proxy.key"))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	ca, _ := os.ReadFile(in("proxies-ca.crt"))
	roots.AppendCertsFromPEM(ca)
	conn, err := grpc.NewClient(address,
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{Certificates: []tls.Certificate{pair},
			RootCAs: roots, ServerName: pki.ServerName})))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ads, err := discovery.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx,
		grpc.WaitForReady(true))
	if err == nil {
		err = ads.Send(&discovery.DeltaDiscoveryRequest{TypeUrl: resource.URLs[resource.Listener]})
	}
	if err != nil {
		t.Fatal(err)
	}
	m, err := ads.Recv()
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range m.Resources {
		names = append(names, r.Name)
	}
	return names
}
