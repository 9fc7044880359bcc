package converge

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A problemCheck returns an error if the problems of an earlier content of a route forbid a rollback to that content.
type problemCheck func(key record.Key, earlier, served *store.Content) error

// prepareRollback returns a rollback to an earlier content of a route. It resolves the content's references against the
// current objects, and waits for its backends to be compiled. Unless force is set, it refuses a content that fails
// the check. accessHash is the hash of the AccessPolicies that apply to the earlier content now.
func (v *Versions) prepareRollback(ctx context.Context, key record.Key, now routeVersions, earlier store.Content,
	accessHash string, force bool, check problemCheck) (back store.Rollback, err error) {
	content, known := v.Shards.Resolve(key, earlier)
	if !known {
		if err := checkCrossNamespaceRefs(key.Namespace, &content, now.served()); err != nil {
			return back, RefusedError{err}
		}
	}
	back = store.Rollback{Content: content, Replaces: objectVersion(now.newest)}
	c := store.RollbackCommand{Key: key, Rollback: &back, Prepare: true}
	if now.newest == nil {
		if c.Absent, err = v.deletedRoutePayload(key); err != nil {
			return back, err
		}
	}
	if err = v.prepareAndAwaitBackends(ctx, c, known); err == nil && !force {
		err = check(key, &content, now.served())
	}
	if err != nil {
		v.dropPreparedRollback(context.WithoutCancel(ctx), key)
	}
	// The content was compiled with other AccessPolicies than those that apply now. Only the replica that owns the
	// route's shard reads the policies' Secrets, so deny all requests until that replica has recompiled the route.
	if accessHash != "" && record.AccessIn(content.Payload) != accessHash {
		back.Content = translate.Closed(key, content)
	}
	return back, err
}

// deletedRoutePayload returns the payload that represents a deleted route in the store.
func (v *Versions) deletedRoutePayload(key record.Key) ([]byte, error) {
	if v.Store.Level() < format.Resolving {
		return nil, refusef("a deleted route can be rolled back only after fleetgate upgrade finish: create it again")
	}
	kind, namespace, name := translate.ObjectOf(key)
	return record.Marshal(record.Route{Object: record.Object{Kind: kind, Namespace: namespace, Name: name}})
}

// prepareAndAwaitBackends proposes the command that prepares a rollback, and repeats it until all records that the
// rollback refers to exist. The records of Services that no route currently uses are missing at first. If clusterIsRead
// is set, the missing records are expected to appear, so it waits longer.
func (v *Versions) prepareAndAwaitBackends(ctx context.Context, c store.RollbackCommand, clusterIsRead bool) error {
	longest := 3 * time.Second
	if clusterIsRead {
		longest = rollbackTimeout / 2
	}
	for began := time.Now(); ; {
		res, err := v.Group.Propose(ctx, store.Command{Rollback: &c})
		if err == nil {
			err = v.Pipeline.Await(ctx, res.Index)
		}
		switch {
		case err != nil || res.Code == "":
			return err
		case res.Code != store.CodeMissing:
			return RefusedError{errRouteChanged}
		case time.Since(began) > longest:
			return refusef("that version needs the %s, which has not been compiled: its cluster cannot be read, or its "+
				"Service has no EndpointSlice. What is served has not changed", res.Message)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// checkNoNewProblems returns an error if an earlier content of a route has problems that the served content does not
// have.
func (v *Versions) checkNoNewProblems(key record.Key, earlier, served *store.Content) error {
	more := v.addedProblems(key, earlier, served)
	if len(more) == 0 {
		return nil
	}
	return refusef("requests would fail with that version: %s. What is served has not changed; --force serves it "+
		"nevertheless", strings.Join(more, "; "))
}

// addedProblems returns the problems that one content of a route has, and another content does not have.
func (v *Versions) addedProblems(key record.Key, c, other *store.Content) []string {
	has := v.problemsOf(key, other)
	return slices.DeleteFunc(v.problemsOf(key, c), func(p string) bool { return slices.Contains(has, p) })
}

// checkCrossNamespaceRefs returns an error if the earlier version of a route uses an object in another namespace, and
// the served version does not use that object. This check replaces the check of ReferenceGrants while those are
// unknown, because the member cluster is not being read.
func checkCrossNamespaceRefs(namespace string, earlier, served *store.Content) error {
	for _, ref := range earlier.Refs {
		if ref.Namespace != namespace && (served == nil || !slices.Contains(served.Refs, ref)) {
			return fmt.Errorf("that version uses the %s, and the cluster has not been read, so it is unknown whether a "+
				"ReferenceGrant still allows that. Change the route instead", ref)
		}
	}
	return nil
}
