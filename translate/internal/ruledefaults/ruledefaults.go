// SPDX-License-Identifier: Apache-2.0

// Package ruledefaults gives compiled routes the timeouts and the retry policy of their Gateway.
//
// The result must be what the compiler makes of a rule that has these fields itself. A test compares the two.
package ruledefaults

import (
	"cmp"
	"slices"
	"strings"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/record"
)

// These are the names of the TrafficPolicy fields, and of their settings in a record.
const (
	FieldTimeouts = "timeouts"
	FieldRetry    = "retry"
)

// Defaults holds what the rules of a listener get unless they have their own. Either field may be nil.
type Defaults struct {
	timeouts *record.Timeouts
	retry    *routev3.RetryPolicy
	safeOnly bool // see ForSafeMethods
}

// Of returns the defaults in the settings of the two fields. A zero setting means that there is no default.
func Of(timeouts, retry record.Setting) Defaults {
	out := Defaults{timeouts: timeouts.Timeouts, retry: compiled.As[routev3.RetryPolicy](compiled.Filter(retry.Config))}
	out.safeOnly = out.retry.GetRetriableRequestHeaders() != nil
	if out.retry.GetNumRetries().GetValue() > 0 {
		out.retry = envoy.RetryOfRule(out.retry)
	}
	return out
}

// HasRetry reports whether there is a default retry policy.
func (d Defaults) HasRetry() bool { return d.retry != nil }

// Apply adds the defaults to a forwarding route of a rule.
func (d Defaults) Apply(r *routev3.Route, rule *record.Rule) {
	a := r.GetRoute()
	inheritsRetry := d.retry != nil && !hasOwnRetry(a)
	retries := inheritsRetry && d.retry.NumRetries.GetValue() > 0
	if inheritsRetry {
		imports := a.RetryPolicy != nil
		a.RetryPolicy = proto.CloneOf(d.retry)
		if imports && retries {
			envoy.RetryElsewhere(a.RetryPolicy, false)
		}
	}
	if retries {
		envoy.RaiseBodyBuffer(r, envoy.RetryBuffer)
	}
	// A record from before the format level GatewayDefaults has its timeouts only in its Envoy routes.
	unlisted := rule.Timeouts == nil && (a.Timeout.AsDuration() > 0 || a.RetryPolicy.GetPerTryTimeout() != nil)
	switch {
	case rule.Timeouts != nil && retries:
		limit(a, *rule.Timeouts, false)
	case rule.Timeouts == nil && d.timeouts != nil && !unlisted:
		limit(a, *d.timeouts, retries)
	}
	if retries && d.safeOnly {
		spareUnsafeMethods(r)
	}
}

// hasOwnRetry reports whether a rule or its route has asked for the action's retry policy. The only other policy is
// envoy.FailOver, which changes the priority and retries no statuses.
func hasOwnRetry(a *routev3.RouteAction) bool {
	p := a.RetryPolicy
	return p != nil && (p.RetryPriority == nil || strings.Contains(p.RetryOn, "retriable-status-codes"))
}

// limit sets the timeouts of an action. Without retries, BackendRequest limits the whole request. An attempt that has
// timed out may have had an effect, so it is repeated only if the timeouts and the retries have the same author.
func limit(a *routev3.RouteAction, t record.Timeouts, sameAuthor bool) {
	switch p := a.RetryPolicy; {
	case t.BackendRequest == 0:
	case hasOwnRetry(a) && p.NumRetries.GetValue() > 0:
		if sameAuthor {
			p.RetryOn = "reset," + p.RetryOn
		} else { // Someone else's retries must not lift the limit of a response's body.
			t.Request = cmp.Or(t.Request, t.BackendRequest)
		}
		p.PerTryTimeout = durationpb.New(t.BackendRequest)
		envoy.LimitAfterInterim(p)
	case t.Request == 0 || t.BackendRequest < t.Request:
		t.Request = t.BackendRequest
	}
	a.Timeout = durationpb.New(t.Request)
}

// HasTimeoutsOfRoute reports whether a rule takes its timeouts from a TrafficPolicy of its route.
func HasTimeoutsOfRoute(rule *record.Rule) bool {
	return rule.Timeouts != nil && !slices.Contains(rule.OwnFields, FieldTimeouts)
}

// Outlast makes sure that the idle timeout of an action does not end a request before its inherited timeouts do. Call
// it once the action has inherited all other settings. idle is the fleet's timeout for actions without their own.
func (d Defaults) Outlast(a *routev3.RouteAction, rule *record.Rule, idle time.Duration) {
	t := cmp.Or(rule.Timeouts, d.timeouts)
	if t == nil || slices.Contains(rule.OwnFields, FieldTimeouts) {
		return
	}
	longest := max(t.Request, t.BackendRequest)
	if a.IdleTimeout != nil {
		idle = a.IdleTimeout.AsDuration()
	}
	if idle > 0 && idle <= longest {
		a.IdleTimeout = durationpb.New(longest + idle)
	}
}
