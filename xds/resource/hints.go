package resource

// HintPrefix is the prefix of every topology hint. A hint is a key in an endpoint's metadata, and names the proxies
// that should prefer the endpoint. It includes the member cluster, because node and zone names are only meaningful
// within one cluster.
const HintPrefix = "fleetgate-for-"

// ZoneHint returns the hint for the proxies in a zone.
func ZoneHint(cluster, zone string) string { return HintPrefix + "zone/" + cluster + "/" + zone }

// NodeHint returns the hint for the proxies on a node.
func NodeHint(cluster, node string) string { return HintPrefix + "node/" + cluster + "/" + node }
