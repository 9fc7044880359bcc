package main

import (
	"fmt"
	"math"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
)

// drainSample is an answer of the leader, with its time.
type drainSample struct {
	api.DrainProgress
	at time.Time
}

// drainJudge decides from a series of samples whether a drain has taken effect. What cannot be counted is not taken
// for silence.
type drainJudge struct {
	tolerate       float64 // requests a second
	allowUncounted bool

	last  drainSample // zero = there is none to compare with
	quiet drainSample // since which the cluster's Gateways in DNS have had no clients; zero = none
}

// next takes a sample, and returns how far the drain has come.
func (j *drainJudge) next(now drainSample) drainWaited {
	out := drainWaited{Proxies: now.Proxies, Counting: now.Counting,
		Message: fmt.Sprintf("%d of %d proxies have acknowledged it", now.Proxies.Good, now.Proxies.Total)}
	before := j.last
	j.last = drainSample{}
	needed := now.Proxies.Total
	if j.allowUncounted { // The proxies of a cluster that is down neither count nor acknowledge.
		needed = now.Counting
	}
	acknowledged := !now.Early && now.Lagging == 0 && now.Proxies.Good >= needed
	out.Reached = acknowledged
	for _, why := range now.Unknown {
		out.require(j.allowUncounted || now.Percent == 0, "%s", escape.Line(why))
	}
	if now.DNS != nil && now.DNS.Pending != "" {
		j.quiet = drainSample{}
		out.require(false, "DNS: %s", escape.Line(now.DNS.Pending))
	}
	if !acknowledged || now.Percent == 0 || !j.judgeCounting(&out, now) {
		return out
	}
	j.last = now
	if !now.continues(before) {
		out.Reached = false
		return out
	}
	j.judgeShares(&out, before, now)
	if now.DNS != nil && now.Percent == 100 {
		j.judgeClients(&out, before, now)
	}
	return out
}

// require adds a condition for the end of the wait, and its state to the message.
func (w *drainWaited) require(holds bool, format string, args ...any) {
	w.Reached = w.Reached && holds
	w.Message += "; " + fmt.Sprintf(format, args...)
}

// judgeCounting reports whether a sample has the counters of enough proxies.
func (j *drainJudge) judgeCounting(out *drainWaited, now drainSample) bool {
	switch silent := now.Proxies.Total - now.Counting; {
	case now.Proxies.Total == 0:
		out.require(j.allowUncounted, "nothing can be counted: no proxy imports its Services or serves it in DNS")
	case silent > 0:
		out.require(j.allowUncounted, "the requests of %d cannot be counted", silent)
	default:
		return true
	}
	return j.allowUncounted
}

// continues reports whether the counters of an earlier sample can be subtracted: none has come, gone or begun anew.
func (s drainSample) continues(before drainSample) bool {
	for percent, old := range before.Shares {
		if now := s.Shares[percent]; now.Requests < old.Requests || now.Arrived < old.Arrived {
			return false
		}
	}
	return !before.at.IsZero() && s.Counting == before.Counting && s.served() >= before.served()
}

func (s drainSample) served() uint64 {
	if s.DNS == nil {
		return 0
	}
	return s.DNS.Served
}

// judgeShares requires that the cluster's pods got no more than their share between two samples.
func (j *drainJudge) judgeShares(out *drainWaited, before, now drainSample) {
	excess := 0.0
	for percent, s := range now.Shares {
		requests, arrived := s.Requests-before.Shares[percent].Requests, s.Arrived-before.Shares[percent].Arrived
		out.Requests, out.Arrived = out.Requests+requests, out.Arrived+arrived
		if percent == 100 { // The other clusters are drained too, and give the requests back. That is no success.
			percent -= now.Percent
		}
		share := float64(percent) / 100
		expected := share * float64(requests)
		excess += max(0, float64(arrived)-expected-3*math.Sqrt(expected*(1-share))) // Envoy chooses at random
	}
	if now.Counting > 0 && len(now.Shares) > 0 {
		out.require(excess <= j.tolerate*now.at.Sub(before.at).Seconds(), "the cluster got %d of their last %d requests",
			out.Arrived, out.Requests)
	}
}

// judgeClients requires that the cluster's Gateways have had no clients for one TTL since they left DNS. After a
// shorter silence, a client may still have their address.
func (j *drainJudge) judgeClients(out *drainWaited, before, now drainSample) {
	ttl := max(drainInterval, time.Duration(now.DNS.TTLSeconds)*time.Second)
	if j.quiet.at.IsZero() || now.Counting != j.quiet.Counting || now.served() < j.quiet.served() ||
		before.DNS == nil || before.DNS.Pending != "" ||
		float64(now.served()-j.quiet.served()) > j.tolerate*max(ttl, now.at.Sub(j.quiet.at)).Seconds() {
		j.quiet = now
	}
	out.Served = now.served() - before.served()
	quiet := now.at.Sub(j.quiet.at)
	out.require(quiet >= ttl, "its Gateways served %d, and are quiet for %s of %s", out.Served,
		min(quiet, ttl).Truncate(time.Second), ttl)
	if now.DNS.Kept > 0 {
		out.Message += fmt.Sprintf("; it stays the last address of %d of its hostnames", now.DNS.Kept)
	}
}
