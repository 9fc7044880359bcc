package remote

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestOnlyEdgeReplicasAreFed: a cluster's records are sent only to pods whose token belongs to the service account of
// edge replicas, according to that cluster's API server. Pods of other accounts, such as Envoys, or of other clusters
// get nothing.
func TestOnlyEdgeReplicasAreFed(t *testing.T) {
	pods := &enroll.Server{Now: time.Now, Log: slog.New(slog.DiscardHandler),
		Review: func(_ context.Context, cluster, token string) (enroll.Pod, error) {
			switch {
			case cluster == "away":
				return enroll.Pod{}, errors.New("the API server does not answer")
			case cluster != "east":
				return enroll.Pod{}, enroll.ErrDenied
			case token == "of an Envoy":
				return enroll.Pod{Namespace: "fleetgate-system", ServiceAccount: "fleetgate-edge", UID: "u",
					Gateway: "g"}, nil
			case token == "of the edge":
				return enroll.Pod{Namespace: "fleetgate-system", ServiceAccount: "fleetgate-edge", UID: "u"}, nil
			}
			return enroll.Pod{Namespace: token, ServiceAccount: "fleetgate-edge", UID: "u"}, nil
		}}
	f := &Feeder{Log: pods.Log}
	const accepted = http.StatusHTTPVersionNotSupported // the recorder below has no connection to feed
	for _, c := range []struct {
		name, cluster, token string
		want                 int
	}{
		{"an edge replica", "east", "of the edge", accepted},
		{"an Envoy with the account", "east", "of an Envoy", http.StatusForbidden},
		{"no token", "east", "", http.StatusForbidden},
		{"the account's name in another namespace", "east", "shop", http.StatusForbidden},
		{"an edge replica that asks for another cluster", "west", "of the edge", http.StatusForbidden},
		{"a cluster that cannot be asked", "away", "of the edge", http.StatusServiceUnavailable},
	} {
		req := httptest.NewRequest(http.MethodPost, edge.Path+"?cluster="+c.cluster, nil)
		if c.token != "" {
			req.Header.Set("Authorization", "Bearer "+c.token)
		}
		got := httptest.NewRecorder()
		feed := f.newFeed(pods)
		feed.Admit, feed.Refuse = nil, nil // this replica has no store
		feed.ServeHTTP(got, req)
		if got.Code != c.want {
			t.Errorf("%s: %d %s, want %d", c.name, got.Code, got.Body, c.want)
		}
	}
}

// TestSecretsAreSealedForTheEdge: the secrets on an edge replica's disk can be decrypted only with its own key, and the
// group still recognizes the records by their hashes.
func TestSecretsAreSealedForTheEdge(t *testing.T) {
	own := [2]*seal.Key{}
	for i := range own {
		var err error
		if own[i], err = seal.New(bytes.Repeat([]byte{byte(i)}, seal.KeySize)); err != nil {
			t.Fatal(err)
		}
	}
	k := record.Key{Cluster: "east", Namespace: "shop", Kind: record.KindSecret, Name: "cert"}
	sealed, err := own[0].Seal([]byte("private"), translate.SecretContext(k))
	if err != nil {
		t.Fatal(err)
	}
	content := record.NewContent(replicatest.EncodeContent(t,
		record.Secret{Name: "east/shop/cert", Sealed: sealed}).Payload,
		nil)
	before := store.Change{Key: k, Record: &store.Record{Key: k, Cur: content, Prev: &content}}
	sent, err := convertSecretChange(before, own[0].Open)
	if err != nil {
		t.Fatal(err)
	}
	stored, err := convertSecretChange(sent, own[1].Seal)
	if err != nil || stored.Record.Cur.Hash != content.Hash || before.Record.Cur.Hash != content.Hash {
		t.Fatalf("%+v, %v", stored.Record, err)
	}
	for _, c := range []store.Content{stored.Record.Cur, *stored.Record.Prev} {
		rec := &store.Record{Key: k, Cur: c}
		if err := (&keys.Keyring{Key: own[1]}).Checker(nil)(rec); err != nil {
			t.Errorf("with the edge replica's key: %v", err)
		}
		if (&keys.Keyring{Key: own[0]}).Checker(nil)(rec) == nil || bytes.Contains(c.Payload, []byte("private")) {
			t.Error("the stored secret opens without the edge replica's key")
		}
	}
}
