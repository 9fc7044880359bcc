package kubeclient

import (
	"context"
	"testing"
	"testing/synctest"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
)

// panicking is a store whose first list panics. The second one ends the test.
type panicking struct {
	cache.Store
	lists int
	end   context.CancelFunc
}

func (p *panicking) Replace([]any, string) error {
	p.lists++
	if p.lists == 1 {
		panic("injected")
	}
	p.end()
	return nil
}

func TestPanicOfAStoreListsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		store := &panicking{end: cancel}
		Reflect(ctx, "Thing", &cache.ListWatch{
			ListWithContextFunc: func(context.Context, metav1.ListOptions) (runtime.Object, error) {
				return &metav1.PartialObjectMetadataList{}, nil
			},
			WatchFuncWithContext: func(context.Context, metav1.ListOptions) (watch.Interface, error) {
				return nil, ErrSilent
			}}, store)
		if store.lists != 2 {
			t.Errorf("%d lists", store.lists)
		}
	})
}
