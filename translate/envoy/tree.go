package envoy

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// Field numbers of VirtualHost.matcher and the messages below it; TestVirtualHostTree checks them against the protos.
const (
	vhostMatcher = 21

	matcherTree, matcherOtherwise  = 2, 3
	treeInput, treePrefixes        = 1, 3
	mapEntry, entryKey, entryValue = 1, 1, 2
	matcherList, listMatchers      = 1, 1
	fieldPredicate, fieldOnMatch   = 1, 2
	singlePredicate                = 1
	predicateInput, predicateValue = 1, 2
	onMatchMatcher, onMatchAction  = 1, 2
	extensionName, extensionConfig = 1, 2
	anyURL, anyValue               = 1, 2
	listRoutes                     = 1
	headerInputName                = 1
	headerInputURL                 = "type.googleapis.com/envoy.type.matcher.v3.HttpRequestHeaderMatchInput"
	routesName                     = "routes"
	routeListURL                   = "type.googleapis.com/envoy.config.route.v3.RouteList"
)

// Leaf contains the marshalled routes, in their order, for requests whose path (with query) begins with Key and with no
// longer key.
type Leaf struct {
	Key    string
	Routes [][]byte
	// Expr is a regular expression that takes the place of Key. A leaf that has one must be the last of its tree, and
	// gets all requests whose path (with query) matches it.
	Expr string
}

// VirtualHostTreeBytes is like VirtualHostBytes, but with an index: Envoy finds the leaf with the longest matching key
// in a radix tree, and tries only its routes. If none of them matches, Envoy answers 404, so a leaf must also contain
// the routes of shorter keys that can match. otherwise contains the routes for paths that begin with no key.
func VirtualHostTreeBytes(name string, domains []string, leaves []Leaf, otherwise [][]byte) []byte {
	input := extension("path", headerInputURL, appendBytes(nil, headerInputName, ":path"))
	var first []byte
	if n := len(leaves) - 1; n >= 0 && leaves[n].Expr != "" {
		first, leaves = expressionList(input, leaves[n]), leaves[:n]
	}
	entries, rest := 0, 0
	for _, l := range leaves {
		entries += field(field(len(l.Key)) + field(sizeOfOnMatch(l.Routes)))
	}
	tree := field(len(input)) + field(entries)
	if len(otherwise) > 0 {
		rest = field(sizeOfOnMatch(otherwise))
	}
	head := VirtualHostBytes(name, domains, nil)
	b := append(make([]byte, 0, len(head)+rest+field(field(tree))+len(first)+32), head...)
	if size := field(tree) + rest; first == nil {
		b = appendHead(b, vhostMatcher, size)
	} else {
		b = append(appendHead(b, vhostMatcher, len(first)+field(field(size))), first...)
		b = appendHead(appendHead(b, matcherOtherwise, field(size)), onMatchMatcher, size)
	}
	b = appendHead(b, matcherTree, tree)
	b = appendBytes(b, treeInput, input)
	b = appendHead(b, treePrefixes, entries)
	for _, l := range leaves {
		size := sizeOfOnMatch(l.Routes)
		b = appendHead(b, mapEntry, field(len(l.Key))+field(size))
		b = appendBytes(b, entryKey, l.Key)
		b = appendOnMatch(appendHead(b, entryValue, size), l.Routes)
	}
	if len(otherwise) > 0 {
		b = appendOnMatch(appendHead(b, matcherOtherwise, sizeOfOnMatch(otherwise)), otherwise)
	}
	return b
}

// expressionList returns the field of a Matcher that gives a leaf the requests whose input matches its expression.
func expressionList(input []byte, l Leaf) []byte {
	matches, _ := proto.Marshal(fullRegexMatcher(l.Expr)) // This cannot fail for valid text.
	single := appendBytes(appendBytes(nil, predicateInput, input), predicateValue, matches)
	entry := appendBytes(nil, fieldPredicate, appendBytes(nil, singlePredicate, single))
	entry = appendBytes(entry, fieldOnMatch, appendOnMatch(nil, l.Routes))
	return appendBytes(nil, matcherList, appendBytes(nil, listMatchers, entry))
}

// field returns the size of a length-delimited field including its tag, for the low field numbers used here.
func field(length int) int { return 1 + protowire.SizeBytes(length) }

func appendHead(b []byte, number protowire.Number, length int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, number, protowire.BytesType), uint64(length))
}

// appendOnMatch appends an OnMatch that takes the first matching route of a list. All sizes are computed in advance, so
// that routes are copied only once.
func appendOnMatch(b []byte, routes [][]byte) []byte {
	list := sizeOfList(routes)
	b = appendHead(b, onMatchAction, sizeOfExtension(list))
	b = appendBytes(b, extensionName, routesName)
	b = appendHead(b, extensionConfig, sizeOfAny(list))
	b = appendBytes(b, anyURL, routeListURL)
	b = appendHead(b, anyValue, list)
	for _, r := range routes {
		b = appendBytes(b, listRoutes, r)
	}
	return b
}

func sizeOfOnMatch(routes [][]byte) int { return field(sizeOfExtension(sizeOfList(routes))) }
func sizeOfExtension(list int) int      { return field(len(routesName)) + field(sizeOfAny(list)) }
func sizeOfAny(list int) int            { return field(len(routeListURL)) + field(list) }

func sizeOfList(routes [][]byte) (n int) {
	for _, r := range routes {
		n += field(len(r))
	}
	return n
}

// extension returns a marshalled TypedExtensionConfig.
func extension(name, url string, config []byte) []byte {
	return appendBytes(appendBytes(nil, extensionName, name), extensionConfig,
		appendBytes(appendBytes(nil, anyURL, url), anyValue, config))
}
