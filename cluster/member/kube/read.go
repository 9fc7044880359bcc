package kube

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// Read fetches one object without watching it. The kind must be one that is read by name, such as Secret. Read returns
// nil if the object does not exist.
func (s *Source) Read(ctx context.Context, ref member.Ref) (member.Object, error) {
	k := kindOf(ref.Kind)
	if k == nil || !k.byName {
		return nil, fmt.Errorf("%s is not read by name", ref)
	}
	if ref.Namespace != "" && !s.scope.Load().Reads(ref.Namespace) {
		return nil, nil
	}
	version := k.versions[0]
	if k.optional {
		s.mu.Lock()
		version = s.versions[k]
		s.mu.Unlock()
	}
	if version == "" {
		return nil, nil
	}
	list := k.list() // RBAC allows list and watch, but not get
	err := s.api.typed[schema.GroupVersion{Group: k.group, Version: version}].Get().
		NamespaceIfScoped(ref.Namespace, k.namespaced).Resource(k.resource).
		Param("fieldSelector", "metadata.name="+fields.EscapeValue(ref.Name)).Do(ctx).Into(list)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", ref, err)
	}
	items, err := meta.ExtractList(list)
	if len(items) == 0 {
		return nil, err
	}
	o, _ := k.shape(items[0])
	return o, nil
}
