package assemble

import (
	"fmt"
	"strings"

	"github.com/fleetgate/fleetgate/translate/record"
)

// PartID returns the ID of a record in Resource.Parts.
func PartID(k record.Key) string { return record.Join(k.Cluster, k.Namespace, string(k.Kind), k.Name) }

// ParsePart is the inverse of PartID.
func ParsePart(id string) (record.Key, error) {
	parts := strings.Split(id, "/")
	if len(parts) != 4 {
		return record.Key{}, fmt.Errorf("assemble: part %q: want cluster/namespace/kind/name, as PartID writes it", id)
	}
	for i, p := range parts {
		parts[i] = unescape.Replace(p)
	}
	return record.Key{Cluster: parts[0], Namespace: parts[1], Kind: record.Kind(parts[2]), Name: parts[3]}, nil
}

var unescape = strings.NewReplacer("%2F", "/", "%25", "%")

// A record whose newest content is pinned is served in a fallback form. These suffixes of its hash mark the form in
// Resource.Parts, and so in a pin that is made from it. A pin of a fallback form leads to the next one: if the previous
// content is rejected too, the route answers 500; if even its matches are rejected (for instance a regex that this
// Envoy refuses), the route is left out, except for the claims of the matches that restrict access.
const (
	previousSuffix = "/previous"
	degradedSuffix = "/500"
	claimsSuffix   = "/claims"
)

// Rank orders the forms of one content, as Resource.Parts and pins name them. A pin of a form with a higher rank
// excludes more.
func Rank(form string) int {
	switch {
	case strings.HasSuffix(form, claimsSuffix):
		return 3
	case strings.HasSuffix(form, degradedSuffix):
		return 2
	case strings.HasSuffix(form, previousSuffix):
		return 1
	}
	return 0
}
