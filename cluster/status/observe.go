package status

import (
	"hash/maphash"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

var seed = maphash.MakeSeed()

// observe composes the status of an object, and passes it to Composed. That status is built without the object's
// present one, so it needs no member cluster, and has no entries of other controllers.
func (w *Writer) observe(k record.Key) (composed, bool) {
	if w.Composed == nil {
		return w.compose(k)
	}
	// A review and a worker may compose the same object at once. The older result must not be passed on last.
	lock := &w.observing[maphash.Comparable(seed, k)%uint64(len(w.observing))]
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
