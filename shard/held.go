// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// Held returns the deletions that an operator must release; an empty Reason means that there are none.
func (c *Controller) Held() Held {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.held
}

// hold records which deletions are held, and why; an empty reason means that none are.
func (c *Controller) hold(reason string, gone []store.Key) {
	held := Held{}
	if reason != "" {
		held = NewHeld(c.shard.Cluster, reason, objectNames(gone))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if reason != "" && held.Reason != c.held.Reason {
		c.log.Warn("deletions held: "+held.Reason, "objects", held.Count)
	}
	c.held = held
}

// release allows the held deletions if their ID is among ids, and returns the number of affected objects.
func (c *Controller) release(ids []string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held.Reason == "" || !slices.Contains(ids, c.held.ID) {
		return 0
	}
	c.released = c.held.ID
	c.signal()
	return c.held.Count
}

// mustReconsider reports whether held deletions must be checked again, because the cluster changed or they were
// released.
func (c *Controller) mustReconsider(changed bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.held.Reason != "" && (changed || c.held.ID == c.released)
}

// wasReleased reports whether an operator has released the deletion of exactly these records.
func (c *Controller) wasReleased(gone []store.Key) bool {
	id := NewHeld("", "", objectNames(gone)).ID
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.released == id
}

// deleteOrHold deletes the records whose objects are gone, or holds them if the guard says so. Records of kinds that
// the cluster no longer serves are held until an operator releases them. The guard also decides about lost policies.
func (c *Controller) deleteOrHold(gone, unserved []store.Key) error {
	if len(unserved) > 0 && c.wasReleased(unserved) {
		for _, k := range unserved {
			c.add(store.Op{Key: k})
		}
		unserved = nil
	}
	gone = slices.DeleteFunc(gone, func(k store.Key) bool {
		// Policies that are still undecided are kept in the compiler.
		decided := isAccessPolicy(k) || c.wasVetted(k) || c.confirmed[k]
		if decided {
			c.add(store.Op{Key: k})
		}
		return decided
	})
	n := &needs{Controller: c}
	policies, heldBefore := c.lostPolicies()
	lost := slices.Concat(gone, policies)
	if err := c.followGrants(unserved); err != nil || len(lost) == 0 {
		c.hold(lostWithCRD(unserved), unserved)
		return err
	}
	counted, err := c.takeCensus(n)
	if err != nil {
		return fmt.Errorf("counting the records that would be deleted: %w", err)
	}
	why := c.guard.holdReason(counted)
	if why == "" && heldBefore { // A restore in progress must not leave the remaining routes unprotected.
		why = fmt.Sprintf("%d AccessPolicies are still missing", len(policies))
	}
	if why != "" && c.wasReleased(lost) {
		c.log.Info("held deletions were released", "records", len(lost))
		why, counted.routesUnknown = "", false
		for _, k := range gone { // Another sweep may come before they are deleted.
			c.confirmed[k] = true
		}
	}
	c.decideLost(why != "", counted.routesUnknown, n)
	if why != "" {
		c.hold(why, lost)
		return c.followGrants(gone)
	}
	c.hold(lostWithCRD(unserved), unserved)
	for _, k := range gone {
		c.add(store.Op{Key: k})
	}
	return nil
}

// wasVetted reports whether an API server source has delivered the deletion of an object that it knew. Such a source
// holds back suspicious deletions itself.
func (c *Controller) wasVetted(k store.Key) bool {
	return c.lender.extent().marks != nil && c.lender.sawDeletion(objectOf(k))
}

// followGrants removes from held records the references that no ReferenceGrant allows any more. While deletions are
// held, every event causes a sweep.
func (c *Controller) followGrants(held []store.Key) error {
	if c.isBehindAnywhere("ReferenceGrant") {
		return nil
	}
	for _, k := range held {
		r, err := c.db.Get(k)
		if err != nil {
			return err
		}
		if r == nil || !canHaveAccessPolicy(k) || !refersToOtherNamespace(k, &r.Cur) {
			continue
		}
		if put := c.compiler.WithoutUngranted(k, r.Cur); put.Payload != nil {
			c.add(putOp(put))
		}
	}
	return nil
}

// lostWithCRD explains why records whose kinds the cluster no longer serves are kept. It returns "" if there are no
// such records.
func lostWithCRD(records []store.Key) string {
	if len(records) == 0 {
		return ""
	}
	return fmt.Sprintf("the cluster no longer serves the kind of %d objects, because its CRD was deleted",
		len(objectNames(records)))
}
