// Package peer connects the replicas of a group over mutual TLS. One port carries Raft's connections and the calls
// between replicas. Both are accepted only from the same group, and from the replica that the certificate is for.
package peer

import "errors"

// Errors that callers test for. Some also cross a call; see kinds.
var (
	ErrNoLeader = errors.New(
		"the group has no leader: changes cannot be accepted until a majority of the replicas can reach each other")
	ErrNotReached = errors.New("the replica cannot be reached")
	ErrTooLarge   = errors.New("the command is too large: split it")
	ErrClosed     = errors.New("this replica is stopping")
	ErrPortInUse  = errors.New("the port is in use")
)
