package statuses

import (
	"context"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/crashes"
	"github.com/fleetgate/fleetgate/translate/record"
)

// RecordCrashes records Envoy crashes in the store's change history and as Kubernetes events, until ctx is done.
func (k *Keeper) RecordCrashes(ctx context.Context, g *group.Group) {
	k.crashRecorder.Run(ctx, crashes.Config{Store: k.State.Store, Propose: g.Propose,
		Dependents: k.State.Pipeline.Dependents,
		Notify:     k.warnGateway, Log: k.log})
}

// warnGateway emits a warning event on a Gateway.
func (k *Keeper) warnGateway(key record.Key, reason, text string) {
	if g, ok := k.State.Pipeline.Gateway(key); ok {
		k.State.Registry.Notify(key.Cluster, member.Notice{Kind: "Gateway", Namespace: key.Namespace, Name: key.Name,
			UID: g.Object.UID, Warning: true, Reason: reason, Text: text})
	}
}

// LastCrash describes the latest crash of the Envoy in a pod. It returns "" if that Envoy has never crashed.
func (k *Keeper) LastCrash(fleet, pod string) string {
	if c := k.Acks.Crashes(fleet, pod); c != nil {
		return api.DescribeCrash(c.Newest())
	}
	return ""
}
