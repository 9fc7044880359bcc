package record

// Drain says what percentage of the traffic to imported Services is shifted away from a member cluster, to other
// clusters. Drains are the only changing input of package assemble besides records. A drain is not a record, because it
// is set by an operator and not compiled from Kubernetes objects.
type Drain struct {
	Cluster string
	Percent int    // 0 means that the drain has ended
	Index   uint64 // index of the log entry that last changed Percent
}
