package remote

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"maps"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// TestWhoGetsTheKeysOfTheGroup: with these keys, a pod could read every secret of every cluster.
func TestWhoGetsTheKeysOfTheGroup(t *testing.T) {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	in := func(name string) string { return filepath.Join(dir, name) }
	secret, err := keys.Generate()
	if err != nil {
		t.Fatal(err)
	}
	home := keys.Config{Dir: dir, DataDir: t.TempDir(), Pod: "fleetgate-0", Advertise: "fleetgate-0:17000", Log: log}
	fetch := func(context.Context) (map[string][]byte, error) { return secret, nil }
	if err := home.Obtain(t.Context(), fetch); err != nil {
		t.Fatal(err)
	}
	certificate, err := pki.Load(in("xds.crt"), in("xds.key"), in("proxies-ca.crt"), x509.ExtKeyUsageServerAuth)
	if err != nil {
		t.Fatal(err)
	}
	f := &Feeder{KeysDir: dir, Log: log, Store: storeWith(t, store.Cluster{Name: "east", UID: "1", Voter: true},
		store.Cluster{Name: "west", UID: "2"})}
	pods := &enroll.Server{Now: time.Now, Log: log,
		Review: func(_ context.Context, _, token string) (enroll.Pod, error) {
			namespace, account, _ := strings.Cut(token, "/")
			return enroll.Pod{Namespace: namespace, ServiceAccount: account, UID: "u"}, nil
		}}
	at := freeport.Address(t)
	lis, err := tls.Listen("tcp", at, enroll.TLS(certificate.ServerConfig("http/1.1")))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: f.serveKeys(pods), ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(lis) }()
	t.Cleanup(func() { _ = server.Close() })
	for _, c := range []struct{ name, cluster, token, refused string }{
		{"the voter of a cluster that may have one", "east", "fleetgate-system/fleetgate-voter", ""},
		{"a voter that was not requested", "west", "fleetgate-system/fleetgate-voter", "fleetgate cluster voter west"},
		{"a voter of an unknown cluster", "north", "fleetgate-system/fleetgate-voter", "no voter may run"},
		{"an edge replica", "east", "fleetgate-system/fleetgate-edge", "is not the account of voters"},
		{"the account of another namespace", "east", "shop/fleetgate-voter", "is not the account of voters"},
	} {
		token := filepath.Join(t.TempDir(), "token")
		replicatest.WriteFile(t, token, c.token)
		voter := Voter{Cluster: c.cluster, Peers: []string{"127.0.0.1:17000"},
			Reach:   registry.GroupAddresses{CertificatesListen: at},
			GroupCA: in("proxies-ca.crt"), GroupToken: token}
		keys, err := voter.RequestKeys(t.Context())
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
