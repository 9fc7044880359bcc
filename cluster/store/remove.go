package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
)

// RemoveClusterCommand permanently deletes a member cluster: first its shards, which fences off its writers, then its
// records, at most Limit at a time, and finally everything else about it. The caller repeats the command until
// Result.Left is 0.
type RemoveClusterCommand struct {
	Cluster string
	Limit   int
}

func (st *step) removeCluster(c *RemoveClusterCommand) (Result, error) {
	if err := st.removeShards(c.Cluster); err != nil {
		return Result{}, err
	}
	if err := st.needIndex(c.Cluster); err != nil {
		return Result{}, err
	}
	keys := st.keysOf(c.Cluster)
	removed := 0
	for _, k := range keys { // unreferenced records first: proxies must lose routes before the clusters that these use
		if removed == c.Limit {
			break
		}
		refused, err := st.remove(k)
		if err != nil {
			return Result{}, err
		}
		if !refused {
			removed++
		}
	}
	if removed == 0 { // the remaining records refer to each other
		for _, k := range keys[:min(len(keys), c.Limit)] {
			r, err := st.get(k)
			if err == nil && r != nil {
				err = st.drop(r)
			}
			if err != nil {
				return Result{}, err
			}
			removed++
		}
	}
	if left := len(keys) - removed; left > 0 {
		return Result{Left: left}, nil
	}
	st.event.Removed = c.Cluster
	return Result{}, st.forgetCluster(c.Cluster)
}

func (st *step) removeShards(cluster string) error {
	next := map[uint64]Shard{}
	for id, r := range st.m.shards {
		if r.Cluster != cluster {
			next[id] = r
		}
	}
	if len(next) == len(st.m.shards) {
		return nil
	}
	if err := st.writeShards(next); err != nil {
		return err
	}
	st.m.shards = next
	st.m.orderShards()
	st.m.version++
	st.event.TableMoved = true
	return nil
}

// keysOf returns the keys of a cluster's records in storage order, which is the same on every replica.
func (st *step) keysOf(cluster string) []Key {
	prefix := append(binary.AppendUvarint(nil, uint64(len(cluster))), cluster...)
	stored := map[string]Key{}
	for k := range st.m.exists.All() {
		if k.Cluster == cluster {
			stored[string(encodeKey(k))] = k
		}
	}
	var out []Key
	for _, bucket := range [][]byte{bucketRecords, bucketEndpoints} {
		c := st.tx.Bucket(bucket).Cursor()
		for k, _ := c.Seek(prefix); bytes.HasPrefix(k, prefix); k, _ = c.Next() {
			if key, ok := stored[string(k)]; ok {
				out = append(out, key)
			}
		}
	}
	return out
}

func (st *step) forgetIdentities(cluster string) error {
	var gone [][]byte
	for key := range identitiesOf(st.tx, cluster) {
		gone = append(gone, bytes.Clone(key))
	}
	for _, key := range gone {
		if err := st.write(bucketIdentities, key, nil); err != nil {
			return fmt.Errorf("removing identities: %w", err)
		}
	}
	return nil
}
