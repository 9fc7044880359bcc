package resource

import (
	"strconv"
	"time"
)

// The limiter is the part of an Envoy's bootstrap that counts requests for rate limits: an internal listener, and a
// cluster that leads to it. Its buckets belong to no route or listener that xDS could replace. All buckets have the
// same size, and a route says in the headers of a request to the limiter which buckets to charge, and how much. The
// limiter answers 200 or 429.
//
// Proxies keep their bootstrap while replicas are upgraded, so what this file names must keep its meaning.
const (
	// Limiter is the name of the listener, of the cluster and of their statistics.
	Limiter = "fleetgate_limiter"
	// LimiterTokens is the size of a bucket, and what it gains in its period. It is the largest cost that Envoy takes.
	LimiterTokens = 1_000_000_000
	// LimiterCharges is the number of buckets of one class that a request can charge.
	LimiterCharges = 8
	// LimiterHashed is the header that lists the headers whose keys the limiter replaces with their SHA-256. Such a key
	// has the form ID:VALUE, and the response has its hash in the header ID.
	LimiterHashed = "hashed"
	// LimiterRefused is the header that names the class in which the shortcut has found a bucket empty. The limiter then
	// charges nothing, and refuses the request as if one of its own buckets were.
	LimiterRefused = "refused"
)

// Period is a period of rate limits.
type Period struct {
	Name   string
	Length time.Duration
}

// Periods are the periods of the limiter, the shortest first.
var Periods = [...]Period{
	{"second", time.Second}, {"minute", time.Minute}, {"hour", time.Hour}, {"day", 24 * time.Hour},
}

// BucketClass is a set of buckets of the limiter.
type BucketClass struct {
	Period
	Shared bool // each bucket is for all clients of a limit
}

// BucketClasses returns the classes in the order in which a request is charged. A refused request gets no tokens back.
// So the buckets of a client precede shared ones, and short periods precede long ones: a client that is too fast uses
// up neither what the others share, nor its own quota for the day.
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

// CostHeader returns the header with the tokens that a request takes from its i-th bucket.
func (c BucketClass) CostHeader(i int) string { return c.String() + "-cost" + strconv.Itoa(i) }

// WaitHeader returns the header that becomes Retry-After if a bucket of the class refuses the request.
func (c BucketClass) WaitHeader() string { return c.String() + "-wait" }
