// SPDX-License-Identifier: Apache-2.0

package survey

import "sync"

// maxMemoEntries limits the number of values in a memo. The limit is needed because keys may come from users' queries,
// so there can be any number of different keys.
const maxMemoEntries = 32

// A memo caches computed values until the version of their input changes. Readers must not modify the values.
type memo[K comparable, V any] struct {
	mu      sync.Mutex
	version uint64
	values  map[K]V
}

// get returns the value for a key. It calls compute only if no value is cached for this version.
func (m *memo[K, V]) get(version uint64, k K, compute func() V) V {
	m.mu.Lock()
	defer m.mu.Unlock()
	v, known := m.values[k]
	if known && version == m.version {
		return v
	}
	if m.values == nil || version != m.version || len(m.values) == maxMemoEntries {
		m.version, m.values = version, map[K]V{}
	}
	v = compute()
	m.values[k] = v
	return v
}

// A singleMemo caches one computed value until the version of its input changes.
type singleMemo[V any] struct{ memo memo[struct{}, V] }

func (m *singleMemo[V]) get(version uint64, compute func() V) V {
	return m.memo.get(version, struct{}{}, compute)
}
