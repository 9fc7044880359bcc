package status

import (
	"hash/maphash"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

var keyHashSeed = maphash.MakeSeed()

// observe computes the wanted status of an object with compose, and also passes that status to the Writer.Composed
// callback. For the callback, it builds the status as if the object had none yet. That needs no access to the member
// cluster, but leaves out the entries of other controllers.
func (w *Writer) observe(k record.Key) (composed, bool) {
	if w.Composed == nil {
		return w.compose(k)
	}
	// A background check and a worker may compute the same object's status concurrently. The lock keeps an older result
	// from reaching the Composed callback after a newer result.
	lock := &w.observing[maphash.Comparable(keyHashSeed, k)%uint64(len(w.observing))]
	lock.Lock()
	defer lock.Unlock()
	want, known := w.compose(k)
	if !known {
		w.Composed(k, nil)
	} else if status, err := want.build([]byte("{}"), metav1.Time{}); err == nil {
		if pool, is := status.(poolStatus); is {
			status = PolicyForms{poolStatus: pool}.AsPolicy()
		}
		w.Composed(k, status)
	}
	return want, known
}
