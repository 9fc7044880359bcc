package replica

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// An edge replica (--edge-of) is a replica that belongs to no group. It serves the proxies of one member cluster, with
// the same code as every other replica, from a store that package cluster/edge feeds. It compiles nothing except the
// endpoints of its cluster, which it reads itself (endpoints.go).

// edgeProblems returns an error for each setting that an edge replica lacks.
func (c *Config) edgeProblems() []error {
	if c.EdgeOf == "" {
		return nil
	}
	var errs []error
	for name, value := range map[string]string{"group-ca": c.GroupCA, "proxy-ca-key": c.ProxyCAKey} {
		if value == "" {
			errs = append(errs, fmt.Errorf("--%s is missing: an edge replica needs it", name))
		}
	}
	if len(c.Clusters) != 1 || len(c.Clusters[0].Dirs) > 0 {
		errs = append(errs, errors.New("--edge-of: name exactly one --cluster, the one that this edge replica serves, "+
			"with its API server"))
	}
	return errs
}

// openCopy opens the store of an edge replica, and returns all records. It leaves out records that are damaged, or
// sealed with a lost key: the group sends them again.
func (r *replica) openCopy() (records []*store.Record, err error) {
	dir := filepath.Join(r.cfg.DataDir, "store")
	open := func() error {
		records = nil
		r.db, err = store.Open(dir, store.Options{Logger: r.log,
			Visit: func(rec *store.Record) { records = append(records, rec) }})
		return err
	}
	if errors.Is(open(), store.ErrCorrupt) {
		r.log.Error("the store is damaged: serving its readable part until the group sends the rest", "err", err)
		readable := dir + ".readable"
		if err := errors.Join(store.Salvage(dir, readable), os.RemoveAll(dir),
			atomicfile.Rename(readable, dir)); err != nil {
			return nil, err
		}
		err = open()
	}
	if err != nil {
		return nil, err
	}
	cluster := r.cfg.Clusters[0].Name
	r.edgeKeys = &keys.Edge{GroupCA: r.cfg.GroupCA, Home: r.cfg.home,
		Connected:   func() bool { return r.follower.Connected() },
		Credentials: func() []xds.Credentials { return r.xds.Credentials() }}
	r.follower = &edge.Follower{Store: r.db, Cluster: cluster, Address: r.cfg.EdgeOf, Token: r.cfg.GroupToken,
		TLS:     func() (*tls.Config, error) { return enroll.Trust(r.cfg.GroupCA, pki.ServerName) },
		Seal:    func(c store.Change) (store.Change, error) { return recode(c, r.keys.Key.Seal) },
		Reports: r.statuses.Acks.TakeOwn, Reported: r.statuses.Acks.OwnChanged(),
		Traffic: func(authority []byte) error { return r.pipe.TakeAuthority(authority) },
		Keys:    r.edgeKeys.TakeNotice, KeyReport: r.edgeKeys.Report, Offer: r.edgeOffer, Log: r.log,
		Stamp: filepath.Join(r.cfg.DataDir, "copied")}
	return r.withoutUnsealable(cluster, records)
}

// withoutUnsealable removes the secrets that this replica's key does not open.
func (r *replica) withoutUnsealable(cluster string, records []*store.Record) ([]*store.Record, error) {
	var gone []store.Change
	records = slices.DeleteFunc(records, func(rec *store.Record) bool {
		err := r.keys.Checker(r.db)(rec)
		if err != nil {
			gone = append(gone, store.Change{Key: rec.Key})
		}
		return err != nil
	})
	if len(gone) == 0 {
		return records, nil
	}
	r.log.Warn("the seal key has changed: listeners lack their certificates until the group sends them", "secrets",
		len(gone))
	return records, r.db.ApplyCopy(store.Copy{Group: r.db.ClusterID(), Index: r.db.Applied(), Cluster: cluster,
		Changes: gone})
}

// followGroup starts the tasks that an edge replica runs instead of joining a group.
func (r *replica) followGroup(run func(string, func(context.Context) error)) error {
	c := r.registry.List()[0]
	source, ok := c.Source.(*kube.Source)
	if !ok {
		return fmt.Errorf("member cluster %s has no API server", c.Name)
	}
	source.Only(serving.EndpointKinds...)
	endpoints := serving.NewOwnEndpoints(c.Name, r.pipe)
	endpoints.Hears, endpoints.Heard = source.Connected, source.Heard
	c.DeliverTo(endpoints.Observe)
	run("following the group", r.follower.Run)
	run("checking the store", r.watchCopy)
	run("aligning the indexes of fleets", r.pipe.AlignEdge)
	run("watching the endpoints of the cluster", func(ctx context.Context) error {
		r.registry.KeepFollowing(ctx, c)
		return nil
	})
	run("comparing endpoints with those of the group", endpoints.Run)
	if r.cfg.HomeNamespace != "" {
		run("following the authorities of the group", r.edgeKeys.Follow)
		run("publishing the authority of the admin port", r.publishEdgeAuthority)
	}
	run("checking for deleted pods", r.pods.Run)
	r.log.Info("edge replica is up", "cluster", c.Name, "xds", r.cfg.XDSListen, "group", r.cfg.EdgeOf)
	return nil
}

// edgeOffer returns how the proxies of this cluster reach its edge replicas.
func (r *replica) edgeOffer() (edge.Offer, error) {
	authority, err := os.ReadFile(r.cfg.ProxyCA)
	return edge.Offer{XDS: r.cfg.FleetXDS, Certificates: r.cfg.FleetCertificates, Authority: authority}, err
}

// siblings returns how this edge replica reaches those of its cluster: as their proxies do.
func (r *replica) siblings() edge.Siblings {
	return edge.Siblings{Address: r.cfg.FleetCertificates,
		TLS: func() (*tls.Config, error) { return enroll.Trust(r.cfg.ProxyCA, pki.ServerName) }}
}

// edgeReadyz answers 200 once this edge replica has the configuration of its cluster, whether or not the group can be
// reached.
func (r *replica) edgeReadyz(w http.ResponseWriter) {
	if !r.hasCopy() {
		http.Error(w, "this edge replica has not received its configuration yet: see its log", http.StatusServiceUnavailable)
		return
	}
	_, _ = fmt.Fprintln(w, "ok")
	if !r.follower.Connected() {
		_, _ = fmt.Fprintln(w, edge.ErrAway)
	}
}

// recode returns c with the sealed bytes of its record converted by f. The hash of the record stays the same, since the
// group identifies the record by it.
func recode(c store.Change, f func(b, additional []byte) ([]byte, error)) (store.Change, error) {
	if c.Key.Kind != record.KindSecret || c.Record == nil {
		return c, nil
	}
	out := *c.Record
	var err error
	if out.Cur, err = recodeSecret(c.Key, out.Cur, f); err == nil && out.Prev != nil {
		var prev store.Content
		prev, err = recodeSecret(c.Key, *out.Prev, f)
		out.Prev = &prev
	}
	c.Record = &out
	return c, err
}

func recodeSecret(k store.Key, c store.Content, f func(b, additional []byte) ([]byte, error)) (store.Content, error) {
	var s record.Secret
	if err := record.UnmarshalWhole(c.Payload, &s); err != nil || len(s.Sealed) == 0 {
		return c, nil // an unreadable record is set aside, and affects no other
	}
	var err error
	if s.Sealed, err = f(s.Sealed, translate.SecretContext(k)); err != nil {
		return c, fmt.Errorf("%s: %w", k, err)
	}
	c.Payload, err = record.Marshal(s)
	return c, err
}
