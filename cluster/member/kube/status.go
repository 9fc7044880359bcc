package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"reflect"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
)

// ReadStatus implements member.Source. It answers from the watch and from later status writes, without a request.
func (s *Source) ReadStatus(_ context.Context, kind, namespace, name string) (status []byte, resourceVersion string,
	err error) {
	k := kindOf(kind)
	if k == nil || !k.status {
		return nil, "", fmt.Errorf("Fleetgate does not manage the status of kind %s", kind)
	}
	s.mu.Lock()
	kept, synced := s.kept[k].objects[key{namespace, name}], s.synced
	own, written := s.ownStatuses[member.Ref{Kind: kind, Namespace: namespace, Name: name}]
	s.mu.Unlock()
	switch {
	case kept == nil && !synced:
		return nil, "", fmt.Errorf("member cluster %s has not been read completely: %w", s.name, member.ErrUnavailable)
	case kept == nil:
		return nil, "", member.ErrNotFound
	case written && own.uid == kept.UID:
		return own.status, kept.ResourceVersion, nil
	}
	o, err := kept.Object()
	if err != nil {
		return nil, "", err
	}
	status, err = statusOf(o)
	return status, kept.ResourceVersion, err
}

// statusOf returns the status of an object as JSON, or "null" if it is empty.
func statusOf(o member.Object) ([]byte, error) {
	f := reflect.ValueOf(o).Elem().FieldByName("Status")
	if !f.IsValid() || f.IsZero() {
		return []byte("null"), nil
	}
	return json.Marshal(f.Interface())
}

// WriteStatus implements member.Source. Fields that the caller's types do not know (those of a newer release, in the
// entries of any controller) keep their values.
func (s *Source) WriteStatus(ctx context.Context, want member.Status) (resourceVersion string, err error) {
	k := kindOf(want.Kind)
	if k == nil || !k.status {
		return "", fmt.Errorf("Fleetgate does not manage the status of kind %s", want.Kind)
	}
	if s.scope.Load().ReadOnly {
		return want.ResourceVersion, s.keepStatus(k, want)
	}
	s.mu.Lock()
	version := s.versions[k]
	s.mu.Unlock()
	if version == "" {
		return "", fmt.Errorf("writing the status of %s %s/%s: member cluster %s does not serve this kind: %w",
			want.Kind, want.Namespace, want.Name, s.name, member.ErrNotFound)
	}
	if err := s.writes.Wait(ctx); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	base, written, err := s.write(ctx, k, version, want)
	if err != nil {
		return "", fmt.Errorf("writing the status of %s %s/%s in member cluster %s: %w", want.Kind, want.Namespace,
			want.Name, s.name, sentinel(err))
	}
	s.keepWritten(k, base, written)
	return written.Metadata.ResourceVersion, nil
}

// write reads the current object, and replaces its status if the UID and the resourceVersion are the expected ones.
func (s *Source) write(ctx context.Context, k *kind, version string, want member.Status) (base string, written object,
	err error) {
	now, known := s.unwritten(k, want)
	if !known {
		if now, err = s.api.get(ctx, k, version, want.Namespace, want.Name); err != nil {
			return "", object{}, err
		}
	}
	switch {
	case want.UID != "" && want.UID != string(now.Metadata.UID):
		return "", object{}, member.ErrNotFound
	case want.ResourceVersion != "" && want.ResourceVersion != now.Metadata.ResourceVersion:
		return "", object{}, member.ErrConflict
	}
	status, err := overlay(k, now.Status, want.Status)
	if err != nil {
		return "", object{}, err
	}
	written, err = s.api.putStatus(ctx, k, version, now, status)
	return now.Metadata.ResourceVersion, written, err
}

// unwritten returns the expected version of an object from the watch, if no controller has written its status yet. Such
// a status has no fields to keep, so the first write needs no read. The API server still checks the version.
func (s *Source) unwritten(k *kind, want member.Status) (object, bool) {
	s.mu.Lock()
	kept := s.kept[k].objects[key{want.Namespace, want.Name}]
	s.mu.Unlock()
	if kept == nil || kept.ResourceVersion != want.ResourceVersion || string(kept.UID) != want.UID ||
		unreadableOf(kept) != "" || laterFieldsOf[k.name] != nil { // Only a read shows whether a field is lost.
		return object{}, false
	}
	o, err := kept.Object()
	return object{Metadata: metav1.ObjectMeta{Namespace: want.Namespace, Name: want.Name, UID: kept.UID,
		ResourceVersion: kept.ResourceVersion}}, err == nil && hasInitialStatus(o)
}

// hasInitialStatus reports whether an object has the status with which the API server has created it. The CRD of
// ListenerSets gives them conditions that date from 1970.
func hasInitialStatus(o member.Object) bool {
	if set, ok := o.(*gatewayv1.ListenerSet); ok {
		return len(set.Status.Listeners) == 0 && !slices.ContainsFunc(set.Status.Conditions,
			func(c metav1.Condition) bool { return c.LastTransitionTime.Unix() != 0 })
	}
	f := reflect.ValueOf(o).Elem().FieldByName("Status")
	return f.IsValid() && f.IsZero()
}

// sentinel wraps an error in the error of package member that callers check for.
func sentinel(err error) error {
	unanswered := (*url.Error)(nil)
	switch {
	case errors.As(err, &unanswered), errors.Is(err, context.DeadlineExceeded), apierrors.IsUnauthorized(err),
		apierrors.IsTooManyRequests(err), apierrors.IsInternalError(err), apierrors.IsServiceUnavailable(err):
		return fmt.Errorf("%w: %w", member.ErrUnavailable, err)
	case apierrors.IsConflict(err):
		return fmt.Errorf("%w: %w", member.ErrConflict, err)
	case apierrors.IsNotFound(err):
		return fmt.Errorf("%w: %w", member.ErrNotFound, err)
	}
	return err
}

// keepWritten replaces the kept object with the result of a status write, because the watch delivers that result only
// later. Otherwise the next decision would be based on a status that we have already overwritten.
func (s *Source) keepWritten(k *kind, base string, written object) {
	o, err := k.decode(written.raw)
	if err != nil {
		return // the watch will deliver it
	}
	shaped, _ := k.shape(o)
	s.mu.Lock()
	defer s.mu.Unlock()
	id := keyOf(shaped)
	old := s.kept[k].objects[id]
	// If a CRD has made the object readable meanwhile, the watch must still deliver it as a change.
	if old != nil && old.ResourceVersion == base && unreadableOf(old) == event.Of(shaped).Unreadable() {
		s.kept[k].store(shaped, old.Size)
		if k.name == "Gateway" && id.namespace == translate.SystemNamespace { // Exports follow the east-west Gateways.
			s.kept[k].undelivered[id] = true
		}
	}
}

// overlay returns the wanted status, with the fields of the present one added that our types do not know.
func overlay(k *kind, present, want []byte) ([]byte, error) {
	if len(present) == 0 {
		return want, nil
	}
	o := k.object()
	if err := event.Decode(slices.Concat([]byte(`{"status":`), present, []byte("}")), o); err != nil {
		return nil, fmt.Errorf("reading the present status: %w", err)
	}
	known, err := statusOf(o)
	if err != nil {
		return nil, err
	}
	var p, n, w any
	for _, d := range []struct {
		raw  []byte
		into *any
	}{{present, &p}, {known, &n}, {want, &w}} {
		if err := json.Unmarshal(d.raw, d.into); err != nil {
			return nil, fmt.Errorf("reading a status: %w", err)
		}
	}
	return json.Marshal(withUnknown(p, n, w))
}

// withUnknown adds to want the fields that present has and known lacks; known is present as decoded by our types. It
// matches list entries by their content, so that those of other controllers stay unchanged.
func withUnknown(present, known, want any) any {
	if reflect.DeepEqual(known, want) {
		return present
	}
	switch want := want.(type) {
	case map[string]any:
		p, _ := present.(map[string]any)
		n, _ := known.(map[string]any)
		out := make(map[string]any, len(want))
		for name, value := range want {
			out[name] = withUnknown(p[name], n[name], value)
		}
		for name, value := range p {
			if _, is := n[name]; !is && want[name] == nil {
				out[name] = value
			}
		}
		return out
	case []any:
		p, _ := present.([]any)
		n, _ := known.([]any)
		out := make([]any, len(want))
		for i, value := range want {
			out[i] = value
			if at := slices.IndexFunc(n, func(v any) bool { return reflect.DeepEqual(v, value) }); at >= 0 &&
				len(n) == len(p) {
				out[i] = p[at]
			}
		}
		return out
	}
	return want
}

// Limits of status writes. They apply here and not in the client, because reads and watches must never wait for writes.
const (
	writesPerSecond = 100
	writesAtOnce    = 200
)
