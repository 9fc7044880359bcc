package remote

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// edgeServiceAccountName is the name of the edge replicas' service account, in the namespace registration.Namespace of
// their cluster. A pod with this account receives the cluster's configuration, including private keys. That is safe,
// because anyone who can create pods in that namespace can read the cluster's Secrets anyway.
const edgeServiceAccountName = "fleetgate-edge"

// A Feeder sends edge replicas their copy of the store, and sends voters the group's keys. It runs on every member of
// the group that issues certificates.
type Feeder struct {
	Store    *store.Store
	Keys     *keys.Keyring
	KeysDir  string
	Issuer   *serving.Issuer
	Standing *standing.Monitor
	Report   func(xds.Report)    // Report receives the reports of the edge replicas' proxies.
	Group    func() *group.Group // Group returns nil until this replica has joined.
	Log      *slog.Logger
}

// Route registers the HTTP handlers for edge replicas and voters, and returns the feed for edge replicas. The handlers
// authenticate the calling pods with the given enroll.Server.
func (f *Feeder) Route(pages *http.ServeMux, pods *enroll.Server) *edge.Feed {
	pods.Vouch = f.vouch
	feed := f.newFeed(pods)
	pages.Handle("POST "+edge.Path, feed)
	pages.Handle("POST "+voterKeysURLPath, f.serveKeys(pods))
	return feed
}

// newFeed returns the handler that sends edge replicas their copy of the store. This replica passes on the reports of
// the edge replicas' proxies, so the leader treats those proxies like any other: statuses wait for their ACKs, and a
// record that they reject is pinned to its earlier version.
func (f *Feeder) newFeed(pods *enroll.Server) *edge.Feed {
	return &edge.Feed{Store: f.Store, Log: f.Log, Report: f.Report, Offer: f.forwardEdgeOfferToLeader,
		Keys:  f.Keys.EncodeKeyNotice,
		Admit: f.admitEdge, Refuse: f.checkEdgesMayStay, Age: f.Standing.Age,
		Open: func(c store.Change) (store.Change, error) { return convertSecretChange(c, f.Keys.Key.Open) },
		Identify: func(w http.ResponseWriter, req *http.Request, cluster string) (name string, reviewed, ok bool) {
			pod, ok := pods.Pod(w, req, cluster, checkEdgePod)
			return pod.Name, pod.UID != "", ok
		},
		Traffic: func(cluster string) ([]byte, error) {
			return f.Issuer.Authority().Delegate(record.TrustDomain(cluster))
		},
		Committed: func(ctx context.Context) (uint64, error) {
			g := f.Group()
			if g == nil {
				return 0, group.ErrNoLeader
			}
			ctx, cancel := context.WithTimeout(ctx, leaderCallTimeout)
			defer cancel()
			return g.Confirm(ctx)
		},
	}
}

// leaderCallTimeout bounds how long a replica waits for the leader on behalf of an edge replica.
const leaderCallTimeout = 10 * time.Second

func checkEdgePod(p enroll.Pod) error {
	if p.Namespace != registration.Namespace || p.ServiceAccount != edgeServiceAccountName {
		return fmt.Errorf("%w: service account %s/%s is not the account of edge replicas, "+
			"%s/%s", enroll.ErrDenied, p.Namespace,
			p.ServiceAccount, registration.Namespace, edgeServiceAccountName)
	}
	return checkNoEnvoy(p)
}

// checkNoEnvoy refuses the pod of a fleet, whose EnvoyFleet can name any service account of its namespace.
func checkNoEnvoy(p enroll.Pod) error {
	if p.Gateway != "" {
		return fmt.Errorf("%w: pod %s/%s is an Envoy of Gateway %s", enroll.ErrDenied, p.Namespace, p.Name, p.Gateway)
	}
	return nil
}

// forwardEdgeOfferToLeader passes an edge replica's addresses and CA certificate to the leader, which then moves the
// cluster's proxies to the edge replicas.
func (f *Feeder) forwardEdgeOfferToLeader(ctx context.Context, cluster string, o edge.Offer) error {
	q := recordEdgeRequest{cluster, store.Edge(o)}
	if q.isRecordedIn(f.Store) { // The edge replica's next messages would wait for a call that may time out.
		return nil
	}
	g := f.Group()
	if g == nil {
		return group.ErrNoLeader
	}
	ctx, cancel := context.WithTimeout(ctx, leaderCallTimeout)
	defer cancel()
	_, err := recordEdgeCall.AskLeader(ctx, g, q)
	return err
}

// admitEdge implements edge.Feed.Admit. It refuses a connecting edge replica only if this replica cannot catch up, and
// either another replica may be better or the edge replica's copy is newer. A replica that cannot call the leader still
// catches up, so it admits the edge replica, and checkEdgesMayStay redirects it later.
func (f *Feeder) admitEdge(ctx context.Context, copied uint64) error {
	switch s := f.Standing.Check(ctx); {
	case s.Referral.Reason != "":
		return errors.New(s.Referral.Reason)
	case s.Problem != nil && f.Store.Applied() < copied:
		return fmt.Errorf("%w, and the copy of the edge replica is newer", s.Problem)
	}
	return nil
}

// checkEdgesMayStay implements edge.Feed.Refuse. It returns an error if connected edge replicas should move to another
// replica.
func (f *Feeder) checkEdgesMayStay() error {
	// Ignore a redirect (Referral) that rests only on the guess that seemingly stopped replicas are running.
	if s := f.Standing.Health(); s.Referral.Patience > 0 || s.Behind {
		return errors.New(s.Referral.Reason)
	}
	return nil
}

// serveKeys returns a handler that sends the group's keys to the voters of member clusters.
func (f *Feeder) serveKeys(pods *enroll.Server) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		cluster := req.URL.Query().Get("cluster")
		pod, ok := pods.Pod(w, req, cluster, func(p enroll.Pod) error { return f.checkVoterPod(cluster, p) })
		if !ok {
			return
		}
		set, err := keys.Read(f.KeysDir)
		if err != nil {
			http.Error(w, "this replica cannot read the keys of the group", http.StatusServiceUnavailable)
			return
		}
		f.Log.Info("a voter gets the keys of the group", "cluster", cluster, "pod", pod.Name)
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(set.Entries)
	}
}

// checkVoterPod returns an error unless the cluster is allowed to run a voter, and the pod has the voter's service
// account.
func (f *Feeder) checkVoterPod(cluster string, p enroll.Pod) error {
	if entry, _ := f.Store.Cluster(cluster); !entry.Voter {
		return fmt.Errorf("%w: no voter may run in member cluster %s: allow it with fleetgate cluster voter %s",
			enroll.ErrDenied, cluster, cluster)
	}
	if p.Namespace != registration.Namespace || p.ServiceAccount != registration.VoterAccount {
		return fmt.Errorf("%w: service account %s/%s is not the account of voters, "+
			"%s/%s", enroll.ErrDenied, p.Namespace,
			p.ServiceAccount, registration.Namespace, registration.VoterAccount)
	}
	return checkNoEnvoy(p)
}
