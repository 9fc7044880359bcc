package remote

import (
	"errors"
	"log/slog"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

func TestEdgeReplicaWithANewSealKeyKeepsItsDrains(t *testing.T) {
	db, err := store.Open(t.TempDir(), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	want := []record.Drain{{Cluster: "east", Percent: 100, Index: 3}}
	if err := db.ApplyCopy(store.Copy{Group: "g", Index: 5, Cluster: "east", Drains: want,
		Level: format.Draining}); err != nil {
		t.Fatal(err)
	}
	e := &Edge{Cluster: "east", Log: slog.New(slog.DiscardHandler), store: db}
	secret := &store.Record{Key: store.Key{Cluster: "east", Namespace: "shop", Kind: record.KindSecret, Name: "tls"}}
	_, err = e.dropUndecryptable([]*store.Record{secret}, func(*store.Record) error { return errors.New("another key") })
	if got := db.Drains(); err != nil || !slices.Equal(got, want) {
		t.Errorf("the drains are %v, want %v: %v", got, want, err)
	}
}
