package group

import (
	"context"
	"errors"
)

// A dry run is a property of a context, so that it reaches every step of an action. Under it the group commits nothing,
// and a call reaches only a handler that was registered with HandleAction. Such a call has another name, which replicas
// of earlier releases refuse: they would ignore a field, and act.

const dryRunCall = "dry-run/"

// errDryRun means that an action did not stop before its change.
var errDryRun = errors.New("a dry run tried to change the state of the group, which is a bug: nothing was changed")

type dryRunKey struct{}

// WithDryRun returns a context in which actions are only tried, or, if on is false, carried out.
func WithDryRun(ctx context.Context, on bool) context.Context {
	return context.WithValue(ctx, dryRunKey{}, on)
}

// IsDryRun reports whether an action must make its checks, and stop before it changes anything.
func IsDryRun(ctx context.Context) bool {
	on, _ := ctx.Value(dryRunKey{}).(bool)
	return on
}

// HandleAction is like Handle, for a handler that obeys IsDryRun.
func (g *Group) HandleAction(name string, h Handler) {
	g.Handle(name, h)
	g.Handle(dryRunCall+name, func(ctx context.Context, from string, body []byte) ([]byte, error) {
		return h(WithDryRun(ctx, true), from, body)
	})
}

// callName returns the name under which a call is made.
func callName(ctx context.Context, name string) string {
	if IsDryRun(ctx) {
		return dryRunCall + name
	}
	return name
}
