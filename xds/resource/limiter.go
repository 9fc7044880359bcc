package resource

import (
	"strconv"
	"time"
)

// The limiter is the part of Envoy's bootstrap that counts requests for rate limits: an internal listener, and a
// cluster that leads to it. Its token buckets belong to no route or listener that xDS could replace, so they survive
// configuration changes. All buckets have the same size, and a lower limit charges more tokens per request. A route
// calls the limiter with headers that say which buckets to charge, and how much. The limiter answers 200 or 429.
//
// Proxies keep their bootstrap while replicas are upgraded, so the names in this file must keep their meaning.
const (
	// Limiter is the name of the listener, of the cluster and of their statistics.
	Limiter = "fleetgate_limiter"
	// LimiterTokens is the size of a bucket, and the number of tokens that it gains per period. It is the largest cost
	// that Envoy accepts.
	LimiterTokens = 1_000_000_000
	// LimiterCharges is the number of buckets of one class that a request can charge.
	LimiterCharges = 8
	// LimiterHashed is the name of a request header that lists some of the request's bucket key headers (see
	// BucketClass.KeyHeader). The limiter replaces the value of each listed header with its SHA-256. Each such value
	// has the form ID:VALUE, and the response returns the hash in a header named ID.
	LimiterHashed = "hashed"
	// LimiterRefused is the name of a request header that holds the BucketClass in which the Lua fast path has found an
	// empty bucket. The limiter then charges nothing, and denies the request as if one of its own buckets were empty.
	LimiterRefused = "refused"
)

// Period is the time unit of a rate limit.
type Period struct {
	Name   string
	Length time.Duration
}

// Periods are the periods of the limiter, the shortest first.
var Periods = [...]Period{
	{"second", time.Second}, {"minute", time.Minute}, {"hour", time.Hour}, {"day", 24 * time.Hour},
}

// BucketClass is the set of the limiter's buckets that have the same period, and are either all shared or all per
// client.
type BucketClass struct {
	Period
	Shared bool // all clients of a limit share one bucket
}

// BucketClasses returns the classes in the order in which a request is charged. A denied request gets no tokens back.
// So per-client buckets come before shared buckets, and short periods before long periods. A client that is too fast
// then uses up neither the shared tokens nor its own quota for the day.
func BucketClasses() (out []BucketClass) {
	for _, shared := range []bool{false, true} {
		for _, p := range Periods {
			out = append(out, BucketClass{p, shared})
		}
	}
	return out
}

func (c BucketClass) String() string {
	if c.Shared {
		return "all_" + c.Name
	}
	return "client_" + c.Name
}

// KeyHeader returns the header that names the i-th bucket that a request charges.
func (c BucketClass) KeyHeader(i int) string { return c.String() + "-key" + strconv.Itoa(i) }

// CostHeader returns the header that holds the number of tokens that a request takes from its i-th bucket.
func (c BucketClass) CostHeader(i int) string { return c.String() + "-cost" + strconv.Itoa(i) }

// WaitHeader returns the header that becomes Retry-After if a bucket of the class refuses the request.
func (c BucketClass) WaitHeader() string { return c.String() + "-wait" }
