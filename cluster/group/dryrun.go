package group

import (
	"context"
	"errors"
)

// The dry-run flag is stored in the context, so that it reaches every step of an operator's action. In a dry run the
// Raft group commits nothing, and calls between replicas reach only the handlers that were registered with
// HandleAction.
//
// A dry-run call has a prefix on its name, so replicas of earlier releases reject the call. If the flag were a field in
// the request, those replicas would ignore the field and carry out the action.

const dryRunPrefix = "dry-run/"

// errDryRun means that an action tried to commit a change during a dry run.
var errDryRun = errors.New("a dry run tried to change the state of the group, which is a bug: nothing was changed")

type dryRunKey struct{}

// WithDryRun returns a context that turns dry-run mode on or off.
func WithDryRun(ctx context.Context, on bool) context.Context {
	return context.WithValue(ctx, dryRunKey{}, on)
}

// IsDryRun reports whether ctx is in dry-run mode, in which an action runs its checks but changes nothing.
func IsDryRun(ctx context.Context) bool {
	on, _ := ctx.Value(dryRunKey{}).(bool)
	return on
}

// HandleAction is like Handle, but also registers the handler for dry runs of the call. The handler must change nothing
// if IsDryRun is true for its context.
func (g *Group) HandleAction(name string, h Handler) {
	g.Handle(name, h)
	g.Handle(dryRunPrefix+name, func(ctx context.Context, from string, body []byte) ([]byte, error) {
		return h(WithDryRun(ctx, true), from, body)
	})
}

// callName returns the name to send for a call. In a dry run, it adds dryRunPrefix.
func callName(ctx context.Context, name string) string {
	if IsDryRun(ctx) {
		return dryRunPrefix + name
	}
	return name
}
