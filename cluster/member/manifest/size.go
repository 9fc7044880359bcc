package manifest

import (
	"fmt"

	"go.yaml.in/yaml/v3"
)

const (
	// MaxFile is the maximum size of a file in bytes. It is enough for 100,000 routes as `kubectl get -o yaml` prints
	// them.
	MaxFile = 256 << 20
	// maxObject is the maximum size in bytes of an object as JSON. It equals the API server's limit for a request body.
	maxObject = 3 << 20
	// maxTextSize is the maximum size in bytes of a text that is parsed at once. It leaves room for indentation and
	// comments.
	maxTextSize = 16 << 20
	// maxAliasGrowth is the maximum factor by which aliases may expand a file, beyond an allowance of maxObject bytes.
	maxAliasGrowth = 20
	// maxDepth limits the recursion of all functions that walk a value.
	maxDepth = 200
	// infiniteSize is the size assigned to a YAML value that contains itself through an alias.
	infiniteSize = 1 << 40
)

// nodeSizeCache caches the sizes of the YAML nodes that have an anchor. The cache keeps the time to measure a document
// linear in the length of its text, however much its aliases expand.
type nodeSizeCache map[*yaml.Node]int64

// of returns how many bytes a node has as JSON, not counting escapes.
func (s nodeSizeCache) of(n *yaml.Node) int64 {
	n = resolveAlias(n)
	if size, known := s[n]; known {
		return size
	}
	if n.Anchor != "" {
		s[n] = infiniteSize
	}
	size := int64(len(n.Value) + len(`"",`))
	for _, c := range n.Content {
		size = min(size+s.of(c), infiniteSize)
	}
	if n.Anchor != "" {
		s[n] = size
	}
	return size
}

func objectTooLarge(line int, size int64) fault {
	return fault{line: line, message: fmt.Sprintf(
		"the object has about %d bytes as JSON, but an API server accepts at most %d. Split it", size, maxObject)}
}

func textTooLarge(p textChunk) *fault {
	return &fault{line: p.line, message: fmt.Sprintf("the document has %d bytes, but the limit is %d, and %d for an "+
		"object as JSON. Split it", len(p.text), maxTextSize, maxObject)}
}

func aliasExpansionFault(line int) *fault {
	return &fault{line: line, message: fmt.Sprintf("aliases make the file more than %d times as large as its text, or "+
		"refer to themselves. Write it without aliases", maxAliasGrowth)}
}
