// Package peer connects the replicas of a group over mutual TLS. One port carries both Raft connections and calls
// between replicas. The port accepts them only from a replica of the same group whose certificate matches its ID.
package peer

import "errors"

// Errors that callers test for. Some are preserved across a remote call; see sentinelErrors.
var (
	ErrNoLeader = errors.New(
		"the group has no leader: changes cannot be accepted until a majority of the replicas can reach each other")
	ErrNotReached = errors.New("the replica cannot be reached")
	ErrTooLarge   = errors.New("the command is too large: split it")
	ErrClosed     = errors.New("this replica is stopping")
	ErrPortInUse  = errors.New("the port is in use")
)
