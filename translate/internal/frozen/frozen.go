// SPDX-License-Identifier: Apache-2.0

// Package frozen holds the translator's strings that must never change, not even by one byte. Any other message may be
// reworded, but these strings are hashed, determine a sort order, or are parsed by a released program.
package frozen

// SeeResolvedRefs is the suffix of the message of a condition with record.CodeUnresolvedRefs. The CLI and the console
// of v0.4.0 show the message of ResolvedRefs only if they find this suffix.
const SeeResolvedRefs = "; see ResolvedRefs"

// MissingSectionFormat is a format string for a policy whose sectionName names a listener or rule that does not exist.
// Its arguments are the policy's name, the target's kind and name, and the sectionName.
//
// Users never see the text, but it is hashed into the Access field of the target's record, as in earlier releases. If
// that hash changed, stored earlier versions of the target would no longer match it, and could not be served as a
// fallback or after a rollback.
const MissingSectionFormat = "nobody may enter, because AccessPolicy %s is for %s %s, section %s, " +
	"which does not exist: correct its sectionName, or delete it"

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
