package store

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/translate/record"
)

// restoredOriginPrefix is prepended to the Origin of a member cluster that is restored from a backup. Origin names the
// object or file that declared the cluster, and a cluster is removed when that declaration is missing. The declaration
// may have been lost with the old installation, so the prefix breaks the link to it.
const restoredOriginPrefix = "the backup of "

// Reclaims reports whether the cluster was restored from a backup and may be registered again from the given origin,
// which names the declaring object or file. That is allowed for the origin that first registered the cluster, and for a
// manual registration, whose origin is empty.
func (c Cluster) Reclaims(origin string) bool {
	was, restored := strings.CutPrefix(c.Origin, restoredOriginPrefix)
	return restored && (origin == was || origin == "")
}

// MarkOutdated prepares the store in dir, which comes from a backup, for an installation whose proxies have newer
// configuration than the backup. No process may have the store open.
//
// It clears Complete on all shards, so proxies keep their Envoy listeners, routes and clusters until their member
// cluster has been read again.
//
// It deletes the records of endpoints and secrets, which would be served even before then, and those of backends, which
// would be served without endpoints. These records are compiled again when their member cluster is first read.
//
// It also deletes the states of provisioned fleets, whose pods and addresses are unknown until the leader has seen
// them.
func MarkOutdated(dir string) error {
	h, err := openFile(filepath.Join(dir, FileName))
	if err != nil {
		return err
	}
	err = rewriteFile(h.db, func(tx *bolt.Tx) error {
		return errors.Join(clearShardOwners(tx), dropVolatileRecords(tx), detachClusters(tx),
			changeAll(tx, bucketFleets, func(f *Fleet) bool { return !f.Provisioned }))
	})
	if err := errors.Join(err, h.db.Close()); err != nil {
		return fmt.Errorf("preparing the store of a backup: %w", err)
	}
	return nil
}

// clearShardOwners clears the owner of every shard, and marks the shard as not yet compared with its member cluster.
func clearShardOwners(tx *bolt.Tx) error {
	return changeAll(tx, bucketShards, func(r *Shard) bool {
		r.Owner, r.Next, r.Placed, r.Swept, r.Complete = "", "", "", false, false
		return true
	})
}

// detachClusters detaches the registered clusters from the objects or files that declared them. For a cluster that
// comes from the replicas' configuration instead, it forgets which Kubernetes cluster the name stood for, because the
// new installation may run in a different Kubernetes cluster. Drains and labels are kept.
func detachClusters(tx *bolt.Tx) error {
	return changeAll(tx, bucketMembers, func(c *Cluster) bool {
		if c.Origin != "" {
			c.Origin = restoredOriginPrefix + strings.TrimPrefix(c.Origin, restoredOriginPrefix)
		}
		if !c.Registered() {
			*c = Cluster{Name: c.Name, Modified: c.Modified, Drained: c.Drained, DrainedSince: c.DrainedSince,
				DrainIndex: c.DrainIndex, DrainForced: c.DrainForced, Labels: c.Labels}
		}
		return c.Registered() || c.Drained > 0 || len(c.Labels) > 0
	})
}

// changeAll passes each value in a small bucket to the callback, which may modify it. The value is written back if the
// callback returns true, and deleted otherwise.
func changeAll[T any](tx *bolt.Tx, bucket []byte, change func(*T) (keep bool)) error {
	values := map[string]*T{}
	if err := each(tx, bucket, nil, func(k []byte, v *T) { values[string(k)] = v }); err != nil {
		return err
	}
	for k, v := range values {
		err := tx.Bucket(bucket).Delete([]byte(k))
		if err == nil && change(v) {
			var data []byte
			if data, err = frame(v); err == nil {
				err = tx.Bucket(bucket).Put([]byte(k), data)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dropVolatileRecords deletes the records of endpoints, backends and secrets.
func dropVolatileRecords(tx *bolt.Tx) error {
	var keys []Key
	if err := scan(tx, func(r *Record) error {
		if k := r.Key.Kind; k == record.KindEndpoints || k == record.KindBackend || k == record.KindSecret {
			keys = append(keys, r.Key)
		}
		return nil
	}); err != nil {
		return err
	}
	for _, k := range keys {
		if err := tx.Bucket(bucketOf(k.Kind)).Delete(encodeKey(k)); err != nil {
			return err
		}
	}
	return nil
}
