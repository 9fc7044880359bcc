package kubeclient

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// All kinds of a member cluster share one budget. A broken or hostile cluster that exceeds it harms only itself: the
// objects already known are kept, and nothing more is read.

// Defaults of Cluster.MaxObjects and Cluster.MaxBytes.
const (
	DefaultObjects = 1_000_000
	DefaultBytes   = 2 << 30
)

// ErrFull marks errors caused by an exhausted budget, for errors.Is.
var ErrFull = errors.New("over the budget of one cluster")

// amount is a number of objects and their approximate size in bytes.
type amount struct{ objects, bytes int }

func (a amount) plus(b amount) amount  { return amount{a.objects + b.objects, a.bytes + b.bytes} }
func (a amount) minus(b amount) amount { return amount{a.objects - b.objects, a.bytes - b.bytes} }

func (a amount) within(most amount) bool { return a.objects <= most.objects && a.bytes <= most.bytes }

func amountOf(o any) amount { return amount{1, SizeOf(o)} }

// SizeOf returns the approximate number of bytes that an object occupies.
func SizeOf(o any) int { return sizeOf(reflect.ValueOf(o)) }

// sizeOf returns the approximate number of bytes that a value refers to, without the value itself.
func sizeOf(v reflect.Value) int {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return 0
		}
		return int(v.Elem().Type().Size()) + sizeOf(v.Elem())
	case reflect.String:
		return v.Len()
	case reflect.Struct:
		n := 0
		for i := range v.NumField() {
			n += sizeOf(v.Field(i))
		}
		return n
	case reflect.Slice:
		n := v.Len() * int(v.Type().Elem().Size())
		if k := v.Type().Elem().Kind(); k < reflect.Array { // bytes and other numbers
			return n
		}
		for i := range v.Len() {
			n += sizeOf(v.Index(i))
		}
		return n
	case reflect.Map:
		n := 0
		for i := v.MapRange(); i.Next(); {
			n += int(v.Type().Key().Size()+v.Type().Elem().Size()) + sizeOf(i.Key()) + sizeOf(i.Value())
		}
		return n
	}
	return 0
}

// Budget limits the memory that a cluster may occupy. The limit applies once to the known objects, and once more to
// lists that are still arriving.
type Budget struct {
	most amount

	mu       sync.Mutex
	arriving amount
	known    amount
	sizes    map[entry]int // in bytes, of the known objects
}

// entry identifies a known object; of is its kind, or the store that keeps it.
type entry struct {
	of              any
	namespace, name string
}

// NewBudget returns a budget of this many objects and bytes; 0 stands for DefaultObjects and DefaultBytes.
func NewBudget(objects, bytes int) *Budget {
	return &Budget{most: amount{cmp.Or(objects, DefaultObjects), cmp.Or(bytes, DefaultBytes)}, sizes: map[entry]int{}}
}

// Keep reserves room for an object, which replaces its previous version. It returns an error if the budget is
// exhausted.
func (b *Budget) Keep(of any, o metav1.Object) error {
	id, size := entry{of, o.GetNamespace(), o.GetName()}, SizeOf(o)
	b.mu.Lock()
	defer b.mu.Unlock()
	err := b.exchange(b.sizes[id], size)
	if err == nil {
		b.sizes[id] = size
	}
	return err
}

// Exchange is Keep and Drop for callers that remember the sizes of their objects. It replaces an object of one size
// with one of another, where 0 stands for no object.
func (b *Budget) Exchange(old, size int) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.exchange(old, size)
}

func (b *Budget) exchange(old, size int) error {
	next := b.known.minus(amount{min(old, 1), old}).plus(amount{min(size, 1), size})
	if size > 0 && !next.within(b.most) {
		return b.exceeded()
	}
	b.known = next
	return nil
}

// Drop releases the room of an object.
func (b *Budget) Drop(of any, namespace, name string) {
	id := entry{of, namespace, name}
	b.mu.Lock()
	defer b.mu.Unlock()
	_ = b.exchange(b.sizes[id], 0) // A release cannot fail.
	delete(b.sizes, id)
}

// HasRoom reports whether more than a tenth of the budget is free, so that it is worth relisting what did not fit.
func (b *Budget) HasRoom() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.known.within(amount{b.most.objects - b.most.objects/10 - 1, b.most.bytes - b.most.bytes/10 - 1})
}

func (b *Budget) exceeded() error {
	return fmt.Errorf("the cluster has more than %d objects, or more than %d MB of them "+
		"(serve --limit objects=N, megabytes=N): %w", b.most.objects, b.most.bytes>>20, ErrFull)
}

// Reserve returns an empty reservation.
func (b *Budget) Reserve() *Reservation { return &Reservation{budget: b} }

// Reservation is the part of a budget that a list occupies until it is delivered.
type Reservation struct {
	budget *Budget
	taken  amount // taken and full are guarded by the budget's mu
	full   bool   // an object did not fit: the list is incomplete
}

// Release releases the room that the list occupied. It returns an error if part of the list did not fit.
func (r *Reservation) Release() error {
	b := r.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	full := r.full
	b.arriving, r.taken, r.full = b.arriving.minus(r.taken), amount{}, false
	if full {
		return b.exceeded()
	}
	return nil
}

// Add reserves room for an object of the list.
func (r *Reservation) Add(o any) error {
	n := amountOf(o)
	b := r.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.arriving.plus(n).within(b.most) {
		r.full = true
		return b.exceeded()
	}
	b.arriving, r.taken = b.arriving.plus(n), r.taken.plus(n)
	return nil
}

// Size returns the approximate number of bytes that the list occupies.
func (r *Reservation) Size() int {
	b := r.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	return r.taken.bytes
}

// page reserves room for one page of a list.
func (r *Reservation) page(list runtime.Object) error {
	return meta.EachListItem(list, func(o runtime.Object) error { return r.Add(o) })
}
