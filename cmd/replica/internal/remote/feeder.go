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

// edgeAccount is the service account of edge replicas, in the namespace registration.Namespace of their cluster. Anyone
// who can create pods there can read the cluster's Secrets anyway.
const edgeAccount = "fleetgate-edge"

// A Feeder sends edge replicas their copy, and voters the keys, on every member of the group that issues certificates.
type Feeder struct {
	Store    *store.Store
	Keys     *keys.Keyring
	KeysDir  string
	Issuer   *serving.Issuer
	Standing *standing.Monitor
	Report   func(xds.Report)    // Report takes the reports of the edge replicas' proxies.
	Group    func() *group.Group // Group returns nil until this replica has joined.
	Log      *slog.Logger
}

// Route adds the routes of edge replicas and voters, whose pods are authenticated by pods. It returns the feed.
func (f *Feeder) Route(pages *http.ServeMux, pods *enroll.Server) *edge.Feed {
	feed := f.feed(pods)
	pages.Handle("POST "+edge.Path, feed)
	pages.Handle("POST "+keysPath, f.serveKeys(pods))
	return feed
}

// feed returns the handler that sends edge replicas their copy of the store. Their proxies report through this
// replica, so the leader treats them like all others: they count for statuses, and records that they reject are pinned.
func (f *Feeder) feed(pods *enroll.Server) *edge.Feed {
	return &edge.Feed{Store: f.Store, Log: f.Log, Report: f.Report, Offer: f.offerEdge, Keys: f.Keys.Notice,
		Admit: f.admitEdge, Refuse: f.referEdges, Age: f.Standing.Age,
		Open: func(c store.Change) (store.Change, error) { return recode(c, f.Keys.Key.Open) },
		Authenticate: func(w http.ResponseWriter, req *http.Request, cluster string) (string, bool) {
			pod, ok := pods.Pod(w, req, cluster, checkEdge)
			return pod.Name, ok
		},
		Traffic: func(cluster string) ([]byte, error) {
			return f.Issuer.Authority().Delegate(record.TrustDomain(cluster))
		},
		Committed: func(ctx context.Context) (uint64, error) {
			g := f.Group()
			if g == nil {
				return 0, group.ErrNoLeader
			}
			ctx, cancel := context.WithTimeout(ctx, edgeTimeout)
			defer cancel()
			return g.AskCommitIndex(ctx)
		},
	}
}

// edgeTimeout bounds how long a replica waits for the leader on behalf of an edge replica.
const edgeTimeout = 10 * time.Second

func checkEdge(p enroll.Pod) error {
	if p.Namespace != registration.Namespace || p.ServiceAccount != edgeAccount {
		return fmt.Errorf("%w: service account %s/%s is not the account of edge replicas, "+
			"%s/%s", enroll.ErrDenied, p.Namespace,
			p.ServiceAccount, registration.Namespace, edgeAccount)
	}
	return nil
}

// offerEdge has the leader move the proxies of a cluster to its edge replicas.
func (f *Feeder) offerEdge(ctx context.Context, cluster string, o edge.Offer) error {
	g := f.Group()
	if g == nil {
		return group.ErrNoLeader
	}
	ctx, cancel := context.WithTimeout(ctx, edgeTimeout)
	defer cancel()
	_, err := edgeCall.AskLeader(ctx, g, edgeRequest{cluster, store.Edge(o)})
	return err
}

// admitEdge implements edge.Feed.Admit.
func (f *Feeder) admitEdge(ctx context.Context, copied uint64) error {
	switch s := f.Standing.Check(ctx); {
	case s.Referral.Reason != "":
		return errors.New(s.Referral.Reason)
	case s.Trouble != nil && f.Store.Applied() < copied:
		return fmt.Errorf("%w, and the copy of the edge replica is newer", s.Trouble)
	}
	return nil
}

// referEdges implements edge.Feed.Refuse.
func (f *Feeder) referEdges() error {
	if to := f.Standing.Standing().Referral; to.Patience > 0 { // An edge replica cannot just look, and come back.
		return errors.New(to.Reason)
	}
	return nil
}

// serveKeys returns a handler that sends the group's keys to the voters of member clusters.
func (f *Feeder) serveKeys(pods *enroll.Server) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		cluster := req.URL.Query().Get("cluster")
		pod, ok := pods.Pod(w, req, cluster, func(p enroll.Pod) error { return f.checkVoter(cluster, p) })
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

// checkVoter returns an error unless a pod is the voter of a cluster that may have one.
func (f *Feeder) checkVoter(cluster string, p enroll.Pod) error {
	if entry, _ := f.Store.Cluster(cluster); !entry.Voter {
		return fmt.Errorf("%w: no voter may run in member cluster %s: allow it with fleetgate cluster voter %s",
			enroll.ErrDenied, cluster, cluster)
	}
	if p.Namespace != registration.Namespace || p.ServiceAccount != registration.VoterAccount {
		return fmt.Errorf("%w: service account %s/%s is not the account of voters, "+
			"%s/%s", enroll.ErrDenied, p.Namespace,
			p.ServiceAccount, registration.Namespace, registration.VoterAccount)
	}
	return nil
}
