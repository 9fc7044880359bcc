package event

import (
	"encoding/json"
	"fmt"
	"reflect"
	"sync"

	"github.com/klauspost/compress/s2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Compact is an encoded and compressed object, which takes a tenth of the memory. The first object of each type is the
// dictionary that compresses the others. Packing takes about 10 us, and unpacking 20 us.
type Compact struct {
	UID             types.UID
	ResourceVersion string
	Generation      int64
	Created         metav1.Time

	data       []byte
	dictionary *dictionary
	object     Object // if it is not compressed
	unreadable string // see AnnotationUnreadable
}

// dictionary compresses the objects of one type. It is the first of them in encoded form.
type dictionary struct {
	of   reflect.Type
	dict *s2.Dict
}

var dictionaries sync.Map // of *dictionary, by reflect.Type

// Pack returns an object in its compact form, and nil for nil. It does not compress Secrets, because the first one
// would stay in memory forever, as the dictionary of the others. Nor does it compress an object whose method
// LosesInJSON returns true.
func Pack(o Object) *Compact {
	if o == nil {
		return nil
	}
	c := &Compact{UID: o.GetUID(), ResourceVersion: o.GetResourceVersion(), Generation: o.GetGeneration(),
		Created: o.GetCreationTimestamp(), unreadable: o.GetAnnotations()[AnnotationUnreadable]}
	lossy, _ := o.(interface{ LosesInJSON() bool })
	if _, secret := o.(*corev1.Secret); secret || lossy != nil && lossy.LosesInJSON() {
		c.object = o
		return c
	}
	plain, err := json.Marshal(o)
	if err != nil {
		c.object = o
		return c
	}
	of := reflect.TypeOf(o).Elem()
	found, ok := dictionaries.Load(of)
	if !ok {
		found, _ = dictionaries.LoadOrStore(of, &dictionary{of, s2.MakeDict(plain, nil)})
	}
	c.dictionary = found.(*dictionary)
	c.data = c.dictionary.dict.Encode(nil, plain)
	c.data = append(make([]byte, 0, len(c.data)), c.data...) // Encode allocates for the worst case
	return c
}

// Object returns the object. Unless it is a Secret, this is a new copy.
func (c *Compact) Object() (Object, error) {
	if c.object != nil {
		return c.object, nil
	}
	o := reflect.New(c.dictionary.of).Interface().(Object)
	plain, err := c.dictionary.dict.Decode(nil, c.data)
	if err == nil {
		err = json.Unmarshal(plain, o)
	}
	if err != nil {
		return nil, fmt.Errorf("decoding a compressed %s: %w", c.dictionary.of.Name(), err)
	}
	return o, nil
}
