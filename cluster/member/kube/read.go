package kube

import (
	"context"
	"fmt"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// Read reads an object of a kind that is read by name, once. It returns nil if there is none.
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
	return s.api.read(ctx, k, version, ref.Namespace, ref.Name)
}
