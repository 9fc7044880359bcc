package store

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/translate/record"
)

// restoredOrigin is put before the Origin of a cluster in a backup. The object or file that declared the cluster may
// have been lost with the installation, and its absence must not remove the cluster.
const restoredOrigin = "the backup of "

// Reclaims reports whether a registration by origin ("" = by a person) takes over a cluster that came from a backup.
func (c Cluster) Reclaims(origin string) bool {
	was, restored := strings.CutPrefix(c.Origin, restoredOrigin)
	return restored && (origin == was || origin == "")
}

// MarkOutdated prepares the store in dir, which comes from a backup, for a group whose proxies have newer
// configuration. No process may have the store open.
//
// No cluster is complete any more (Shard.Complete), so proxies keep their listeners, routes and clusters until their
// member cluster has been read again. Endpoints and secrets are served even before that, so their records are deleted,
// with those of the backends that would be served without endpoints. The first sweep compiles them again. The
// states of provisioned fleets are deleted too: their pods and addresses are unknown until the leader has seen them.
func MarkOutdated(dir string) error {
	h, err := openFile(filepath.Join(dir, FileName))
	if err != nil {
		return err
	}
	err = rewriteFile(h.db, func(tx *bolt.Tx) error {
		return errors.Join(releaseShards(tx), dropPerishable(tx), detachClusters(tx),
			changeAll(tx, bucketFleets, func(f *Fleet) bool { return !f.Provisioned }))
	})
	if err := errors.Join(err, h.db.Close()); err != nil {
		return fmt.Errorf("preparing the store of a backup: %w", err)
	}
	return nil
}

// releaseShards leaves every shard without an owner, and not swept.
func releaseShards(tx *bolt.Tx) error {
	return changeAll(tx, bucketShards, func(r *Shard) bool {
		r.Owner, r.Next, r.Placed, r.Swept, r.Complete = "", "", "", false, false
		return true
	})
}

// detachClusters makes the registered clusters independent of their declarations. It forgets the identities of the
// clusters in the replicas' configuration, because the new installation may run in another home cluster. Their
// drains and labels stay.
func detachClusters(tx *bolt.Tx) error {
	return changeAll(tx, bucketMembers, func(c *Cluster) bool {
		if c.Origin != "" {
			c.Origin = restoredOrigin + strings.TrimPrefix(c.Origin, restoredOrigin)
		}
		if !c.Registered() {
			*c = Cluster{Name: c.Name, Modified: c.Modified, Drained: c.Drained, DrainedSince: c.DrainedSince,
				DrainIndex: c.DrainIndex, Labels: c.Labels}
		}
		return c.Registered() || c.Drained > 0 || len(c.Labels) > 0
	})
}

// changeAll passes each value of a small bucket to change, and then writes it, or deletes it unless keep is true.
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

// dropPerishable deletes the records of endpoints, backends and secrets.
func dropPerishable(tx *bolt.Tx) error {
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
