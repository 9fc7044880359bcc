package record

// Drain says what percentage of a member cluster's traffic for imported Services is shifted to other clusters. Apart
// from records, drains are the only input of assembly that changes. An operator sets them, so no shard compiles them.
type Drain struct {
	Cluster string
	Percent int    // 0 means that the drain has ended
	Index   uint64 // index of the log entry that last changed Percent
}
