package status

import (
	"hash/maphash"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

var keyHashSeed = maphash.MakeSeed()

// observe composes the status of an object and passes it to the Composed callback. The callback's status is built
// without the object's current status, so it needs no access to the member cluster and has no entries of other
// controllers.
func (w *Writer) observe(k record.Key) (composed, bool) {
	if w.Composed == nil {
		return w.compose(k)
	}
	// A review and a worker may compose the same object concurrently. The lock keeps an older result from reaching
	// Composed after a newer result.
	lock := &w.observing[maphash.Comparable(keyHashSeed, k)%uint64(len(w.observing))]
	lock.Lock()
	defer lock.Unlock()
	want, known := w.compose(k)
	if !known {
		w.Composed(k, nil)
	} else if status, err := want.build([]byte("{}"), metav1.Time{}); err == nil {
		w.Composed(k, status)
	}
	return want, known
}
