package api

import (
	"fmt"
	"slices"
)

// Unread returns why changes in a member cluster do not take effect, or "" if they do.
//
// Changes take effect if the replica that writes the cluster's statuses (MemberCluster.Writer) can read the cluster.
// That replica's state is reported under the leader's name in MemberCluster.Readers, so Unread checks the leader's
// entry.
func (v *View) Unread(c MemberCluster) string {
	readers := c.Readers()
	i := slices.IndexFunc(readers, func(r ClusterReplica) bool { return r.Replica == v.Leader })
	why := ""
	switch {
	case !c.Configured:
		why = "is not in the configuration of any replica"
	case c.IsPaused():
		why = "is paused"
	case i >= 0 && (readers[i].Disconnected || !readers[i].Synced):
		why = "is not being read" + inParentheses(readers[i].Reason)
	default:
		return ""
	}
	return fmt.Sprintf("member cluster %s %s, so its changes are not applied", c.Name, why)
}
