package api

import (
	"fmt"
	"slices"
)

// Unread returns why changes in a member cluster do not take effect, "" = they do. What the leader reports counts,
// since it speaks for the replica that compares statuses with the objects: see MemberCluster.Writer.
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
