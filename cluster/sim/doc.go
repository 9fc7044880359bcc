// Package sim runs whole groups of replicas through random histories of faults, and checks their invariants.
//
// The worst faults are sequences of two or three ordinary events: a volume is restored, a node dies, another one comes
// back. No list of test cases covers them all. So this package runs the real cluster/group and cluster/store in a
// bubble of testing/synctest, where minutes pass in milliseconds. The network and the log's disk are simulated in
// memory, and a seed determines their faults. Clients read and write all the while.
//
// These invariants are checked as each entry is applied: every replica applies the same entries with the same results,
// and has the same state after them; no write succeeds under an outdated epoch; no two shards overlap. Each term has at
// most one leader, and each replica votes for at most one candidate in it. In the clients' history each key is a
// linearizable register. At most 30 virtual seconds after the last fault, the group is at rest without intervention:
// there is one leader, every replica is a voter and reaches all others, and all have the same state. In a fifth of the
// histories, timeouts may back off, and time limits are four times as long.
//
// One fault damages two of three replicas while the third is behind. The group heals by itself, or by the recovery
// that it advises, and loses no committed entry.
//
// TestNonVoterHistories adds replicas that want no vote, or change their minds. At rest, each has what it wants.
//
// TestShardHistories adds the shard table and the compilers of every replica, while the objects of a member cluster
// change. No replica writes a shard that it does not own. Under whichever epoch, no record goes back to an older
// object, and none is deleted while its object exists, although replicas are cut off from the cluster or see it late.
// At rest, every record is what the newest objects compile to. With -sim.owners, no shard lacks a compiler for more
// than four seconds while there is a leader.
//
// TestProxyHistories adds the xDS servers of every replica, and simulated Envoys that connect to any of them. No Envoy
// ever loses configuration whose objects still exist, not even when all volumes are lost and the group is bootstrapped
// again. None is sent a route, endpoints or a certificate older than the one it has. At rest, every Envoy has exactly
// the resources that the records result in.
//
// TestLastingHistories lets one or two faults last for a minute, while a majority stays well, and judges the time in
// between. Each change of a route reaches the log and every Envoy within 15 seconds. A new Envoy that first tries the
// sick replica starts within that time, and with no older route than another Envoy already had.
//
// TestOneWayHistories does the same while the leader or followers cannot dial, or cannot be dialed, and Envoys
// reconnect. In some histories, the Envoys reach only a replica that cannot call the leader.
//
// TestProgressHistories has four member clusters, and three or nine replicas. One cluster is slow, paused, cut off or
// cannot list a kind, also while replicas restart or are upgraded. Its changes still reach the log in time. It causes
// no election, and no move of a shard or list of another cluster.
//
// TestLevelHistories upgrades the replicas one by one, takes that back, and tries to raise the format level at any
// time. No replica of the previous release ever gets an entry with a field that it does not know.
//
// A failure prints its seed and the faults. Time is virtual, but goroutines still run in any order, so it may take
// several runs to reproduce a failure:
//
//	go test ./cluster/sim -sim.seed 42 -sim.seeds 1 -count 50
//
// -sim.v prints the logs of the replicas; -sim.seeds and -sim.faults make a run longer.
//
// A new fault is one entry in a table of nemesis_test.go, or of lasting_test.go if it lasts. A sequence that random
// faults rarely produce belongs in sequences_test.go. A new invariant belongs in era.applied in checks_test.go if it
// holds at each entry, and in world.unrest in rest_test.go if it holds at rest. The tests named TestMeasureSeeded put
// known defects back, and check that the histories find them.
package sim
