package record

// Drain says what percentage of the traffic to imported Services is shifted away from a member cluster, to other
// clusters. Package assemble has only two inputs that change: records and drains. A drain is not a record, because an
// operator sets it and no shard compiles it.
type Drain struct {
	Cluster string
	Percent int    // 0 means that the drain has ended
	Index   uint64 // index of the log entry that last changed Percent
}
