// SPDX-License-Identifier: Apache-2.0

// Package frozen holds the texts of the translator that must keep their bytes. Any other message may be reworded, but
// these texts enter a hash or an order, or a released program reads them.
package frozen

// SeeResolvedRefs ends the message of a condition that has record.CodeUnresolvedRefs. The CLI and the console of v0.4.0
// show the message of ResolvedRefs only if they find this ending.
const SeeResolvedRefs = "; see ResolvedRefs"

// StrayAccess is the format of what a policy for a missing section adds to the Access hash of its target. It takes the
// name of the policy, and the kind, the name and the section of the target. Nobody sees this text, but releases have
// hashed it. With another hash, the kept and rolled-back versions of the target would no longer be served.
const StrayAccess = "nobody may enter, because AccessPolicy %s is for %s %s, section %s, which does not exist: " +
	"correct its sectionName, or delete it"

// These words describe the rules, the rate limits and the matches of an AccessPolicy. The ID of a global policy is a
// hash that includes the descriptions, so other words would roll out every global policy again. The descriptions also
// order limits with the same number of requests, and that order assigns their buckets in Envoy.
const (
	AllRequests    = "all requests"
	WithHeader     = "with header "
	Containing     = " containing"
	WithClaim      = "with claim "
	FromAddresses  = "from"
	LimitRate      = "%d per %s"
	LimitBy        = " by "
	LimitFor       = " for "
	LimitOfProxy   = " on each proxy"
	LimitOfProxies = " on all proxies together"
)
