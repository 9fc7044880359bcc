package replica

import (
	"bytes"
	"context"
	"crypto/tls"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// TestReplicaMovesToItsNewAddress: commands that run beside a replica read its address, too. The replica must find
// itself in the list of replicas that bootstrap the group.
func TestReplicaMovesToItsNewAddress(t *testing.T) {
	c, _ := newHome(t)
	c.Peers, c.XDSAdvertise = []string{c.Advertise, "fleetgate-1.fleetgate:17000"}, "fleetgate-0.fleetgate:18000"
	file := filepath.Join(c.KeysDir, addressFile)
	replicatest.WriteFile(t, file, "")
	if err := c.readAddress(); err != nil || c.Advertise != "fleetgate-0.fleetgate:17000" {
		t.Errorf("a replica without another address is reached at %s: %v", c.Advertise, err)
	}
	replicatest.WriteFile(t, file, "203.0.113.1:17000")
	if err := c.readAddress(); err != nil || c.Advertise != "203.0.113.1:17000" ||
		c.XDSAdvertise != "203.0.113.1:18000" || !slices.Contains(c.Peers, c.Advertise) {
		t.Errorf("reached at %s and %s, peers %v: %v", c.Advertise, c.XDSAdvertise, c.Peers, err)
	}
}

// TestWhoGetsTheKeysOfTheGroup: with these keys, a pod could read every secret of every cluster.
func TestWhoGetsTheKeysOfTheGroup(t *testing.T) {
	home, secret := newHome(t)
	fetch := func(context.Context) (map[string][]byte, error) { return secret, nil }
	if err := home.keys(slog.New(slog.DiscardHandler)).Obtain(t.Context(), fetch); err != nil {
		t.Fatal(err)
	}
	r := &replica{cfg: *home, log: slog.New(slog.DiscardHandler), db: storeWith(t, store.Cluster{Name: "east", UID: "1",
		Voter: true}, store.Cluster{Name: "west", UID: "2"})}
	if err := r.loadCertificates(); err != nil {
		t.Fatal(err)
	}
	pods := &enroll.Server{Now: time.Now, Log: r.log,
		Review: func(_ context.Context, _, token string) (enroll.Pod, error) {
			namespace, account, _ := strings.Cut(token, "/")
			return enroll.Pod{Namespace: namespace, ServiceAccount: account, UID: "u"}, nil
		}}
	at := freeport.Address(t)
	lis, err := tls.Listen("tcp", at, enroll.TLS(r.proxies.ServerConfig("http/1.1")))
	if err != nil {
		t.Fatal(err)
	}
	server := certificateServer(r.serveKeys(pods))
	go func() { _ = server.Serve(lis) }()
	t.Cleanup(func() { _ = server.Close() })
	for _, c := range []struct{ name, cluster, token, refused string }{
		{"the voter of a cluster that may have one", "east", "fleetgate-system/fleetgate-voter", ""},
		{"a voter that was not requested", "west", "fleetgate-system/fleetgate-voter", "fleetgate cluster voter west"},
		{"a voter of an unknown cluster", "north", "fleetgate-system/fleetgate-voter", "no voter may run"},
		{"an edge replica", "east", "fleetgate-system/fleetgate-edge", "is not that of voters"},
		{"the account of another namespace", "east", "shop/fleetgate-voter", "is not that of voters"},
	} {
		token := filepath.Join(t.TempDir(), "token")
		replicatest.WriteFile(t, token, c.token)
		voter := Config{VoterIn: c.cluster, Peers: []string{"127.0.0.1:17000"}, CertificatesListen: at,
			GroupCA: home.ProxyCA, GroupToken: token}
		keys, err := voter.requestKeys(t.Context())
		if c.refused == "" && (err != nil || !maps.EqualFunc(keys, secret, bytes.Equal)) {
			t.Errorf("%s gets %d keys: %v", c.name, len(keys), err)
		} else if c.refused != "" && (len(keys) > 0 || err == nil || !strings.Contains(err.Error(), c.refused)) {
			t.Errorf("%s gets %d keys, or the wrong error: %v", c.name, len(keys), err)
		}
	}
}

// storeWith returns a store that knows member clusters.
func storeWith(t *testing.T, clusters ...store.Cluster) *store.Store {
	t.Helper()
	db, err := store.Open(t.TempDir(), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	for i, c := range clusters {
		raw, err := store.EncodeCommand(store.Command{Cluster: &store.ClusterCommand{Cluster: c}})
		if err == nil {
			_, err = db.Apply([]store.Entry{{Index: uint64(i + 1), Data: raw}})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return db
}
