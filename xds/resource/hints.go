package resource

// HintPrefix begins each hint. A hint is a key in the metadata of an endpoint, and names the proxies that should prefer
// it. It includes the member cluster, because names of nodes and zones mean nothing in another one.
const HintPrefix = "fleetgate-for-"

// ZoneHint returns the hint for the proxies in a zone.
func ZoneHint(cluster, zone string) string { return HintPrefix + "zone/" + cluster + "/" + zone }

// NodeHint returns the hint for the proxies on a node.
func NodeHint(cluster, node string) string { return HintPrefix + "node/" + cluster + "/" + node }
