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
	// Size is what a source has charged to its cluster's budget for the object, in bytes.
	Size int

	data string
	form *form
}

// form tells how to unpack an object. All ordinary objects of a type share one, since most objects are only stored.
type form struct {
	of         reflect.Type
	dict       *s2.Dict // the first object of the type in encoded form
	object     Object   // if it is not compressed
	unreadable string   // see AnnotationUnreadable
}

var forms sync.Map // of *form, by reflect.Type

// Pack returns an object in its compact form, and nil for nil. It does not compress Secrets, because the first one
// would stay in memory forever, as the dictionary of the others. Nor does it compress an object whose method
// LosesInJSON returns true.
func Pack(o Object) *Compact {
	if o == nil {
		return nil
	}
	c := &Compact{UID: o.GetUID(), ResourceVersion: o.GetResourceVersion(), Generation: o.GetGeneration(),
		Created: o.GetCreationTimestamp()}
	unreadable := o.GetAnnotations()[AnnotationUnreadable]
	lossy, _ := o.(interface{ LosesInJSON() bool })
	if _, secret := o.(*corev1.Secret); secret || lossy != nil && lossy.LosesInJSON() {
		c.form = &form{object: o, unreadable: unreadable}
		return c
	}
	plain, err := json.Marshal(o)
	if err != nil {
		c.form = &form{object: o, unreadable: unreadable}
		return c
	}
	of := reflect.TypeOf(o).Elem()
	found, ok := forms.Load(of)
	if !ok {
		found, _ = forms.LoadOrStore(of, &form{of: of, dict: s2.MakeDict(plain, nil)})
	}
	c.form = found.(*form)
	c.data = string(c.form.dict.Encode(nil, plain))
	if unreadable != "" {
		c.form = &form{of: of, dict: c.form.dict, unreadable: unreadable}
	}
	return c
}

// Object returns the object. Unless it is a Secret, this is a new copy.
func (c *Compact) Object() (Object, error) {
	if c.form.object != nil {
		return c.form.object, nil
	}
	o := reflect.New(c.form.of).Interface().(Object)
	plain, err := c.form.dict.Decode(nil, []byte(c.data))
	if err == nil {
		err = json.Unmarshal(plain, o)
	}
	if err != nil {
		return nil, fmt.Errorf("decoding a compressed %s: %w", c.form.of.Name(), err)
	}
	return o, nil
}
