package admin

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
)

// actionContext returns a context for an operator's action. The context carries the user, the fields of the request
// body, and whether the request is a dry run.
func (c *endpointCall) actionContext(ctx context.Context, by user) context.Context {
	ctx = context.WithValue(context.WithValue(ctx, userContextKey{}, by), bodyFieldsContextKey{}, c.fields)
	return group.WithDryRun(ctx, c.dryRun)
}

// respondToDryRun responds to a dry run that has passed its checks. The response describes the action that would have
// been carried out, and includes the result that the handler returned.
func (c *endpointCall) respondToDryRun(a Action, answer any) error {
	out := api.DryRun{APIVersion: api.Version, Kind: "DryRun"}
	if a.Note != "" {
		out.Action = strings.TrimSpace(a.Kind+" "+a.Name) + ": " + a.Note
	}
	if text, err := json.Marshal(answer); err != nil {
		return err
	} else if string(text) != "{}" {
		out.Answer = text
	}
	return c.respond(out)
}
