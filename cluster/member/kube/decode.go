package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	jsonserializer "k8s.io/apimachinery/pkg/runtime/serializer/json"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/event"
)

// codecs decodes all responses of the typed clients: lists, watches and single objects. It replaces an object that
// cannot be decoded with a placeholder (see newPlaceholder), so that one bad object does not fail a list or a watch.
// Protobuf needs no such handling: only built-in kinds use it, and the API server has encoded them from the same Go
// types.
type codecs struct {
	runtime.NegotiatedSerializer
	losses *losses // nil disables the check for lost fields
}

func newCodecs() codecs {
	return codecs{NegotiatedSerializer: serializer.NewCodecFactory(scheme).WithoutConversion()}
}

// SupportedMediaTypes implements runtime.NegotiatedSerializer.
func (c codecs) SupportedMediaTypes() []runtime.SerializerInfo {
	all := slices.Clone(c.NegotiatedSerializer.SupportedMediaTypes())
	all = slices.DeleteFunc(all, func(s runtime.SerializerInfo) bool { return s.MediaType == runtime.ContentTypeYAML })
	for i, s := range all {
		if s.MediaType == runtime.ContentTypeJSON {
			all[i].Serializer = objectDecoder{s.Serializer, c.losses}
		}
	}
	return all
}

// objectDecoder decodes the JSON of the kinds that Fleetgate reads, and isolates errors to single objects. It passes
// other kinds, such as Status, to the standard serializer.
type objectDecoder struct {
	runtime.Serializer
	losses *losses
}

// Decode implements runtime.Decoder.
func (s objectDecoder) Decode(text []byte, defaults *schema.GroupVersionKind, into runtime.Object) (runtime.Object,
	*schema.GroupVersionKind, error) {
	gvk, err := jsonserializer.DefaultMetaFactory.Interpret(text)
	if err != nil {
		return nil, nil, err
	}
	name, isList := strings.CutSuffix(gvk.Kind, "List")
	k := kindOf(name)
	if k == nil {
		if into != nil && gvk.Kind != "Status" {
			return nil, gvk, fmt.Errorf("the API server's answer has the unexpected kind %.60q", gvk.Kind)
		}
		return s.Serializer.Decode(text, defaults, nil)
	}
	var out runtime.Object
	if isList {
		out, err = s.decodeList(k, text)
	} else {
		out, err = s.decodeObject(k, text, time.Now())
	}
	if err != nil || into == nil {
		return out, gvk, err
	}
	if reflect.TypeOf(into) != reflect.TypeOf(out) {
		return nil, gvk, fmt.Errorf("the API server's answer has the unexpected kind %s", gvk.Kind)
	}
	reflect.ValueOf(into).Elem().Set(reflect.ValueOf(out).Elem())
	return into, gvk, nil
}

// decodeList decodes a list of objects, in one pass if possible, which is cheaper. It decodes item by item if that
// fails, or if each object must be checked for fields that an older CRD has dropped; see lostField.
func (s objectDecoder) decodeList(k *kind, text []byte) (runtime.Object, error) {
	if list := k.list(); laterFieldsOf[k.name] == nil && event.Decode(text, list) == nil {
		return list, meta.EachListItem(list, func(o runtime.Object) error {
			delete(o.(member.Object).GetAnnotations(), event.AnnotationUnreadable) // Users must not be able to set it.
			return nil
		})
	}
	var parts struct {
		Metadata metav1.ListMeta   `json:"metadata"`
		Items    []json.RawMessage `json:"items"`
	}
	if err := event.Decode(text, &parts); err != nil {
		return nil, err
	}
	items, got := make([]runtime.Object, len(parts.Items)), time.Now()
	for i, item := range parts.Items {
		var err error
		if items[i], err = s.decodeObject(k, item, got); err != nil {
			return nil, err
		}
	}
	list := k.list()
	list.(metav1.ListInterface).SetResourceVersion(parts.Metadata.ResourceVersion)
	list.(metav1.ListInterface).SetContinue(parts.Metadata.Continue)
	return list, meta.SetList(list, items)
}

// decodeObject is like kind.decode, but also returns a placeholder for an object that lacks a field because an older
// CRD dropped it.
func (s objectDecoder) decodeObject(k *kind, text []byte, got time.Time) (member.Object, error) {
	o, err := k.decode(text)
	if err != nil || s.losses == nil || (member.Event{Object: o}).Unreadable() != "" {
		return o, err
	}
	why, err := s.losses.lostField(context.Background(), k, o, text, got) // A decoder gets no context.
	if why != "" {
		return k.newPlaceholder(text, why)
	}
	return o, err
}

// decode decodes an object, or returns a placeholder if the object is invalid. It fails only for invalid metadata or an
// invalid object of a built-in kind, neither of which a user can cause.
func (k *kind) decode(text []byte) (member.Object, error) {
	o := k.object()
	cause := event.Decode(text, o)
	switch {
	case cause != nil && !k.custom:
		return nil, fmt.Errorf("the API server's answer has an invalid %s: %w", k.name, cause)
	case cause != nil:
		return k.newPlaceholder(text, kubeclient.Shorten(cause.Error(), noteSize/4)+". Correct that field")
	}
	delete(o.GetAnnotations(), event.AnnotationUnreadable)
	return o, nil
}

// newPlaceholder returns a placeholder for an object that cannot be used. The placeholder keeps the object's metadata
// and, if they can be decoded, its targetRefs and status. Its only annotation holds the given message, which states the
// problem and the remedy.
func (k *kind) newPlaceholder(text []byte, why string) (member.Object, error) {
	var parts struct {
		Metadata, Status json.RawMessage
		Spec             struct{ TargetRefs json.RawMessage }
	}
	_ = event.Decode(text, &parts) // The loop below skips the parts that are missing.
	known := `{"metadata":` + string(parts.Metadata)
	for _, part := range []string{`,"spec":{"targetRefs":` + string(parts.Spec.TargetRefs) + "}",
		`,"status":` + string(parts.Status)} {
		if event.Decode([]byte(known+part+"}"), k.object()) == nil {
			known += part
		}
	}
	o := k.object()
	if err := event.Decode([]byte(known+"}"), o); err != nil {
		return nil, fmt.Errorf("the API server's answer has a %s without valid metadata: %w", k.name, err)
	}
	o.SetAnnotations(map[string]string{event.AnnotationUnreadable: why})
	return o, nil
}
