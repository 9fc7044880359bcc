// SPDX-License-Identifier: Apache-2.0

// Package frozen holds the translator's strings that must never change, not even by one byte. Any other message may be
// reworded, but these strings are hashed, determine a sort order, or are parsed by a released program.
package frozen

// SeeResolvedRefs is the suffix of the message of a condition with record.CodeUnresolvedRefs. The CLI and the console
// of v0.4.0 show the message of ResolvedRefs only if they find this suffix.
const SeeResolvedRefs = "; see ResolvedRefs"

// MissingSection is the format of a text that goes into the Access hash of a policy's target, if the policy's
// sectionName names a listener or rule that does not exist. The arguments are the policy's name, the target's kind and
// name, and the sectionName. Users never see this text, but earlier releases have hashed it. If the hash changed,
// stored earlier versions of the target would no longer match it, and could not be served as a fallback or after a
// rollback.
const MissingSection = "nobody may enter, because AccessPolicy %s is for %s %s, section %s, which does not exist: " +
	"correct its sectionName, or delete it"

// These strings describe the rules, rate limits and matches of an AccessPolicy. The ID of a global policy is a hash
// that includes the descriptions, so rewording them would roll out every global policy again. The descriptions also
// sort limits with the same number of requests, and that order assigns their buckets in Envoy.
const (
	AllRequests     = "all requests"
	WithHeader      = "with header "
	Containing      = " containing"
	WithClaim       = "with claim "
	FromAddresses   = "from"
	LimitRate       = "%d per %s"
	LimitBy         = " by "
	LimitFor        = " for "
	LimitPerProxy   = " on each proxy"
	LimitAllProxies = " on all proxies together"
)
