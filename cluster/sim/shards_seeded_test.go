package sim

import (
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/seeded"
)

// seededShards are defects of the shard table and of the code that follows it.
var seededShards = []seeded.Fault{
	{Name: "no epoch check", File: "cluster/store/apply.go",
		Right: "shard.Epoch != p.Epoch || shard.Owner != p.Proposer",
		Wrong: "false"},
	{Name: "a shard that its owner does not compile stays", File: "shard/plan.go",
		Right: "	p.replaceStopped()\n",
		Wrong: ""},
	{Name: "a shard stays with who cannot read its cluster", File: "shard/reach.go",
		Right: "	r.since = since\n",
		Wrong: "	r.since, unread = since, nil\n"},
	{Name: "a dead session keeps its shards", File: "shard/leader.go",
		Right: "now.Sub(b.Heard) < Silence+b.Grace",
		Wrong: "now.Sub(b.Heard) < 100*Silence"},
	{Name: "a new shard counts as read", File: "cluster/store/sweep.go",
		Right: "return covered && swept, covered && complete",
		Wrong: "return true, true"},
	{Name: "what was not read yet counts as deleted", File: "shard/controller.go",
		Right: "if view.synced && (!c.swept || c.again)",
		Wrong: "if (view.synced || true) && (!c.swept || c.again)"},
}

// seededServing are defects of serving proxies.
var seededServing = []seeded.Fault{
	{Name: "a new group takes what it has not read yet from proxies", File: "cmd/replica/internal/serving/complete.go",
		Right: "	return p.completeness.fleetCompleteChan(cluster, fleet)\n",
		Wrong: "	_ = cluster\n	return nil\n"},
	{Name: "endpoints are sent while the log is replayed", File: "xds/hold.go",
		Right: "case it.fresh > sub.began && !doubted:",
		Wrong: "case t == resource.Endpoints || doubted:"},
	{Name: "certificates are sent while the log is replayed", File: "xds/hold.go",
		Right: "case it.fresh > sub.began && !doubted:",
		Wrong: "case it.fresh > sub.began && !doubted || t == resource.Secret:"},
	{Name: "routes are sent while the log is replayed", File: "xds/hold.go",
		Right: "case it.fresh > sub.began && !doubted:",
		Wrong: "case it.fresh > sub.began && !doubted || t == resource.Route:"},
}

// seededLasting are defects that trust a replica although it is behind.
var seededLasting = []seeded.Fault{
	{Name: "a new owner ignores the watermarks", File: "shard/watermark.go",
		Right: "place == allObjectsOfSource || c.compiler.DependsOn(k, place)",
		Wrong: "false && c.compiler.DependsOn(k, place)"},
	{Name: "an owner that lags keeps its shards", File: "shard/reach.go",
		Right: "since[s][c], unread[s][c] = at, true",
		Wrong: "since[s][c] = at"},
	{Name: "proxies stay with a replica that is behind", File: "xds/handover.go",
		Right: "s.handover.shouldEndStream(",
		Wrong: "false && s.handover.shouldEndStream("},
	{Name: "a new proxy takes what the first replica has", File: "xds/handover.go",
		Right: "	if r.Reason == \"\" {\n		return false\n",
		Wrong: "	if r.Reason == \"\" || true {\n		return false\n"},
	{Name: "a sick session keeps its shards", File: "shard/sick.go",
		Right: "	return sick\n",
		Wrong: "	return nil\n"},
}

// seededOneWay are defects that let proxies wait at a replica which cannot call the leader.
var seededOneWay = []seeded.Fault{
	{Name: "the leader pushes no index", File: "cluster/group/push.go",
		Right: "len(p.Tickets) == 0",
		Wrong: "true"},
	{Name: "proxies stay with a replica that is not heard", File: "cmd/replica/internal/standing/member.go",
		Right: "g.Unheard() >= maxAge",
		Wrong: "false"},
	{Name: "endpoints wait for owners that cannot be called", File: "cmd/replica/internal/serving/confirm.go",
		Right: "hopeless != nil && hopeless()",
		Wrong: "false"},
}

// TestMeasureSeededOneWayFaults checks the checker, as TestMeasureSeededFaults does.
func TestMeasureSeededOneWayFaults(t *testing.T) {
	findSeeded(t, seededOneWay, "TestOneWayHistories", 4*len(oneWayCuts))
}

// TestMeasureSeededHandOverFault checks the checker, as TestMeasureSeededFaults does.
func TestMeasureSeededHandOverFault(t *testing.T) {
	findSeeded(t, []seeded.Fault{{Name: "a leader that cannot be called stays", File: "cluster/group/reach.go",
		Right: "g.timeWithoutCalls() > maxTimeWithoutCalls",
		Wrong: "false"}}, "TestLeaderThatCannotBeCalled", 4)
}

// TestMeasureSeededLastingFaults checks the checker, as TestMeasureSeededFaults does.
func TestMeasureSeededLastingFaults(t *testing.T) {
	findSeeded(t, seededLasting, "TestLastingHistories", 4*lastingSeeds)
}

// TestMeasureSeededServingFaults checks the checker, as TestMeasureSeededFaults does.
func TestMeasureSeededServingFaults(t *testing.T) {
	findSeeded(t, seededServing, "TestProxyHistories", 10*proxySeeds)
}

// TestMeasureSeededShardFaults checks the checker, as TestMeasureSeededFaults does. Other mechanisms hide two of the
// defects in most histories, so these take about a hundred seeds.
func TestMeasureSeededShardFaults(t *testing.T) {
	findSeeded(t, seededShards, "TestShardHistories", 500)
}
