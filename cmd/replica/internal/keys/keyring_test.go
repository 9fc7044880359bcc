package keys

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestWrongSealKeyIsNoticedAtTheStart: a replica that cannot open the group's secrets would remove listeners with TLS
// from its proxies. It must fail to start, so that proxies stay with the other replicas.
func TestWrongSealKeyIsNoticedAtTheStart(t *testing.T) {
	ours, err := seal.New(bytes.Repeat([]byte{1}, seal.KeySize))
	if err != nil {
		t.Fatal(err)
	}
	another, err := seal.New(bytes.Repeat([]byte{2}, seal.KeySize))
	if err != nil {
		t.Fatal(err)
	}
	key := record.Key{Cluster: replicatest.Cluster, Namespace: "default", Kind: record.KindSecret, Name: "cert"}
	sealed, err := ours.Seal([]byte("key"), translate.SecretContext(key))
	if err != nil {
		t.Fatal(err)
	}
	c := replicatest.NewCommitted(t)
	c.Propose(store.Op{Key: key, Content: replicatest.EncodeContent(t, record.Secret{Name: "dev/default/cert",
		Sealed: sealed})})
	start := func(k *seal.Key) error {
		_, err := serving.New(serving.Config{Store: c.DB, Logger: slog.New(slog.DiscardHandler), Open: k.Open,
			Check: (&Keyring{Key: k}).Checker(c.DB)}, c.Records())
		return err
	}
	if err := start(ours); err != nil {
		t.Errorf("with the group's key: %v", err)
	}
	if err := start(another); err == nil || !strings.Contains(err.Error(), "--seal-key-file") {
		t.Errorf("with another key: %v", err)
	}
	if _, err := seal.Load(filepath.Join(t.TempDir(), "none")); err == nil ||
		!strings.Contains(err.Error(), "create one with") {
		t.Errorf("without a key: %v", err)
	}
}

// A Secret that cannot be read is set aside like any other record. It used to prevent every start.
func TestSecretThatCannotBeReadEndsNoStart(t *testing.T) {
	c := replicatest.NewCommitted(t)
	secret := store.Key{Cluster: replicatest.Cluster, Namespace: "n", Kind: record.KindSecret, Name: "s"}
	c.Propose(store.Op{Key: secret, Content: &store.Content{Payload: []byte{0xff}}})
	if err := c.DB.Scan((&Keyring{}).Checker(c.DB)); err != nil {
		t.Error(err)
	}
}
