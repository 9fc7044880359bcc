package main

import (
	"fmt"
	"math"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
)

// drainSample is a progress report from the leader, with the time at which it was received.
type drainSample struct {
	api.DrainProgress
	at time.Time
}

// drainEvaluator decides from a series of samples whether a drain has taken effect. If a proxy reports no request
// counters, its traffic counts as unknown, not as zero.
type drainEvaluator struct {
	toleratedRate  float64 // requests per second
	allowUncounted bool

	previousSample drainSample // the previous sample; zero if there is none to compare with
	quietSince     drainSample // the sample at which the cluster's Gateways in DNS stopped having clients; zero if none
}

// evaluate processes the next sample, and returns the progress of the drain.
func (j *drainEvaluator) evaluate(sample drainSample) drainWaitResult {
	out := drainWaitResult{Proxies: sample.Proxies, Counting: sample.Counting,
		Message: fmt.Sprintf("%d of %d proxies have acknowledged it", sample.Proxies.Good, sample.Proxies.Total)}
	before := j.previousSample
	j.previousSample = drainSample{}
	needed := sample.Proxies.Total
	// Do not wait for proxies that report no counters: their cluster may be down, so they may never acknowledge.
	if j.allowUncounted {
		needed = sample.Counting
	}
	acknowledged := !sample.Early && sample.Lagging == 0 && sample.Proxies.Good >= needed
	out.Reached = acknowledged
	for _, why := range sample.Unknown {
		out.addRequirement(j.allowUncounted || sample.Percent == 0, "%s", escape.Line(why))
	}
	if sample.DNS != nil && sample.DNS.Pending != "" {
		j.quietSince = drainSample{}
		out.addRequirement(false, "DNS: %s", escape.Line(sample.DNS.Pending))
	}
	if !acknowledged || sample.Percent == 0 || !j.hasEnoughCounters(&out, sample) {
		return out
	}
	j.previousSample = sample
	if !sample.isComparableTo(before) {
		out.Reached = false
		return out
	}
	j.checkShares(&out, before, sample)
	if sample.DNS != nil && sample.Percent == 100 {
		j.checkDNSClients(&out, before, sample)
	}
	return out
}

// addRequirement records one condition for ending the wait. If the condition does not hold, it clears w.Reached. In
// either case it appends the formatted description to w.Message.
func (w *drainWaitResult) addRequirement(holds bool, format string, args ...any) {
	w.Reached = w.Reached && holds
	w.Message += "; " + fmt.Sprintf(format, args...)
}

// hasEnoughCounters reports whether a sample can be evaluated: all affected proxies have reported their request
// counters, or --allow-uncounted is set. If counters are missing, it says so in the result's message.
func (j *drainEvaluator) hasEnoughCounters(out *drainWaitResult, now drainSample) bool {
	switch silent := now.Proxies.Total - now.Counting; {
	case now.Proxies.Total == 0:
		out.addRequirement(j.allowUncounted, "nothing can be counted: no proxy imports its Services or serves it in DNS")
	case silent > 0:
		out.addRequirement(j.allowUncounted, "the requests of %d cannot be counted", silent)
	default:
		return true
	}
	return j.allowUncounted
}

// isComparableTo reports whether an earlier sample's counters can be subtracted from this sample's. That requires that
// no counter has been added, removed or reset.
func (s drainSample) isComparableTo(before drainSample) bool {
	for percent, old := range before.Shares {
		if now := s.Shares[percent]; now.Requests < old.Requests || now.Arrived < old.Arrived {
			return false
		}
	}
	return !before.at.IsZero() && s.Counting == before.Counting && s.servedViaDNS() >= before.servedViaDNS()
}

func (s drainSample) servedViaDNS() uint64 {
	if s.DNS == nil {
		return 0
	}
	return s.DNS.Served
}

// checkShares adds a requirement to the result: between the two samples, the drained cluster's pods must have received
// no more requests than the drain should leave to them.
func (j *drainEvaluator) checkShares(out *drainWaitResult, before, now drainSample) {
	excess := 0.0
	for percent, s := range now.Shares {
		requests, arrived := s.Requests-before.Shares[percent].Requests, s.Arrived-before.Shares[percent].Arrived
		out.Requests, out.Arrived = out.Requests+requests, out.Arrived+arrived
		// An expected share of 100% means that the other clusters are drained too, so the requests return to this
		// cluster. That must not count as a successful drain, so expect only what the drain should leave.
		if percent == 100 {
			percent -= now.Percent
		}
		share := float64(percent) / 100
		expected := share * float64(requests)
		// Allow three standard deviations above the expected count, because Envoy picks the member cluster for each
		// request at random.
		excess += max(0, float64(arrived)-expected-3*math.Sqrt(expected*(1-share)))
	}
	if now.Counting > 0 && len(now.Shares) > 0 {
		out.addRequirement(excess <= j.toleratedRate*now.at.Sub(before.at).Seconds(),
			"the cluster got %d of their last %d requests", out.Arrived, out.Requests)
	}
}

// checkDNSClients adds a requirement to the result: the drained cluster's Gateways must have had no clients for one TTL
// since their removal from DNS. Before then, a client may still have a Gateway's address cached.
func (j *drainEvaluator) checkDNSClients(out *drainWaitResult, before, now drainSample) {
	ttl := max(drainSampleInterval, time.Duration(now.DNS.TTLSeconds)*time.Second)
	if j.quietSince.at.IsZero() || now.Counting != j.quietSince.Counting ||
		now.servedViaDNS() < j.quietSince.servedViaDNS() || before.DNS == nil || before.DNS.Pending != "" ||
		float64(now.servedViaDNS()-j.quietSince.servedViaDNS()) >
			j.toleratedRate*max(ttl, now.at.Sub(j.quietSince.at)).Seconds() {
		j.quietSince = now
	}
	out.Served = now.servedViaDNS() - before.servedViaDNS()
	quiet := now.at.Sub(j.quietSince.at)
	out.addRequirement(quiet >= ttl, "its Gateways served %d, and are quiet for %s of %s", out.Served,
		min(quiet, ttl).Truncate(time.Second), ttl)
	if now.DNS.Kept > 0 {
		out.Message += fmt.Sprintf("; it stays in DNS for %d of its hostnames, which need it", now.DNS.Kept)
	}
}
