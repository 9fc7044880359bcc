// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"context"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/redact"
)

// Config returns the Envoy resources of a fleet that match the query, with secrets redacted.
func (r Inspector) Config(ctx context.Context, q api.ConfigQuery) (_ []api.EnvoyResource, err error) {
	found := []api.EnvoyResource{}
	for _, served := range r.Serving.Assembled().Resources(q.Fleet) {
		one := api.EnvoyResource{Type: api.ResourceTypes[served.Type], Name: served.Name, Version: served.Version,
			Index: served.Index}
		if q.Type != "" && q.Type != one.Type || !strings.Contains(one.Name, q.Name) {
			continue
		}
		if !q.Brief {
			if one.Resource, err = redact.Resource(served); err != nil {
				return nil, err
			}
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		found = append(found, one)
	}
	return found, nil
}
