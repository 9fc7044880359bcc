package record

// Drain says how much of a member cluster's share of imported Services the other clusters take. Besides records, drains
// are the only input of assembly that changes. An operator sets them, so no shard compiles them.
type Drain struct {
	Cluster string
	Percent int    // 0 = the drain has ended
	Index   uint64 // of the log entry that last changed Percent
}
