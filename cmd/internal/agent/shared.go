package agent

import (
	"strings"

	"k8s.io/utils/lru"
)

// namespaceFairCache is a bounded cache that the policies of all namespaces share. When it is full, it evicts the least
// recently used entry of the namespace with the most entries, so that a busy namespace cannot push out the entries of
// the others. It is not safe for concurrent use.
type namespaceFairCache[T any] struct {
	freeSlots   int // number of entries that still fit
	byNamespace map[string]*lru.Cache
}

func newNamespaceFairCache[T any](size int) *namespaceFairCache[T] {
	return &namespaceFairCache[T]{freeSlots: size, byNamespace: map[string]*lru.Cache{}}
}

// namespaceOf returns the namespace of a policy name of the form NAMESPACE/NAME.
func namespaceOf(policy string) string {
	namespace, _, _ := strings.Cut(policy, "/")
	return namespace
}

// get returns the entry for key in the policy's namespace, or nil.
func (c *namespaceFairCache[T]) get(policy, key string) *T {
	own := c.byNamespace[namespaceOf(policy)]
	if own == nil {
		return nil
	}
	value, _ := own.Get(key)
	entry, _ := value.(*T)
	return entry
}

func (c *namespaceFairCache[T]) put(policy, key string, entry *T) {
	c.remove(policy, key)
	if c.freeSlots == 0 {
		c.evict()
	}
	namespace := namespaceOf(policy)
	if c.byNamespace[namespace] == nil {
		c.byNamespace[namespace] = lru.New(0)
	}
	c.byNamespace[namespace].Add(key, entry)
	c.freeSlots--
}

func (c *namespaceFairCache[T]) remove(policy, key string) {
	if namespace := namespaceOf(policy); c.get(policy, key) != nil {
		c.byNamespace[namespace].Remove(key)
		c.recordRemoval(namespace)
	}
}

func (c *namespaceFairCache[T]) evict() {
	largest, most := "", 0
	for namespace, own := range c.byNamespace {
		if n := own.Len(); n > most {
			largest, most = namespace, n
		}
	}
	c.byNamespace[largest].RemoveOldest()
	c.recordRemoval(largest)
}

// recordRemoval counts the slot that a removed entry has freed, and deletes the namespace's LRU cache if it is now
// empty.
func (c *namespaceFairCache[T]) recordRemoval(namespace string) {
	c.freeSlots++
	if c.byNamespace[namespace].Len() == 0 {
		delete(c.byNamespace, namespace)
	}
}
