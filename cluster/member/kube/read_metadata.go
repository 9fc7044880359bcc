package kube

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// ReadMetadata reads the metadata of an object directly from the API server, bypassing the watches.
func (s *Source) ReadMetadata(ctx context.Context, ref member.Ref) (metav1.ObjectMeta, error) {
	k := kindOf(ref.Kind)
	s.mu.Lock()
	version := s.versions[k]
	s.mu.Unlock()
	if version == "" {
		return metav1.ObjectMeta{}, fmt.Errorf("the cluster does not serve the kind %s", ref.Kind)
	}
	o, err := s.api.get(ctx, k, version, ref.Namespace, ref.Name)
	return o.Metadata, sentinel(err)
}
