// SPDX-License-Identifier: Apache-2.0

package installation

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/cache"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

const (
	// outageTimeout is how long a request that has a fallback waits for its review. Scrapers and the command line give
	// up before kubeclient.RequestTimeout.
	outageTimeout = 3 * time.Second
	scrapeGap     = 5 * time.Minute // the longest time between two scrapes that count as one series
	scrapeGrace   = 6 * time.Hour   // how long after its last review a scraper may be accepted
	refusalLife   = 24 * time.Hour  // how long a refusal of the pod's own token keeps it out
)

// requestID identifies the token, the verb and the path of a request.
type requestID [sha256.Size]byte

func idOf(token, verb, path string) requestID {
	return sha256.Sum256([]byte(verb + "\n" + path + "\n" + token))
}

// anyRequestWith stands for all requests with a token.
func anyRequestWith(token string) requestID { return idOf(token, "", "") }

// outage decides who is let in while the API server gives no answer. That is a scraper that was let in a moment ago,
// and whoever calls from inside this replica's pod with the pod's token: they can read all its keys anyway.
type outage struct {
	ownToken string          // file, "" = none
	scrapers *cache.Expiring // requestID to the time when its grace ends
	refused  *cache.Expiring // requestID of the pod's own token
}

// admits reports whether a request is let in if its review gets no answer.
func (o outage) admits(ctx context.Context, id requestID, token string) bool {
	if end, known := o.scrapers.Get(id); known && time.Now().Before(end.(time.Time)) {
		return true
	}
	_, forbidden := o.refused.Get(id)
	_, unknown := o.refused.Get(anyRequestWith(token))
	return !forbidden && !unknown && overLoopback(ctx) && o.isOwn(token)
}

// note records the outcome of a review, nil = it has allowed the request.
func (o outage) note(id requestID, token string, outcome error) {
	scrape := idOf(token, "get", "/metrics")
	switch {
	case outcome == nil:
		o.refused.Delete(id)
		o.refused.Delete(anyRequestWith(token))
		if id == scrape {
			o.scrapers.Set(id, graceEnd(token), scrapeGap)
		}
	// The pod's token also authenticates the review. So if it is revoked, the review itself fails with 401.
	case errors.Is(outcome, ErrUnauthenticated), apierrors.IsUnauthorized(outcome):
		o.scrapers.Delete(scrape)
		o.noteRefusal(anyRequestWith(token), token)
	case errors.Is(outcome, ErrForbidden):
		o.scrapers.Delete(id)
		o.noteRefusal(id, token)
	case !unanswered(outcome):
		o.scrapers.Delete(id)
	}
}

func (o outage) noteRefusal(id requestID, token string) {
	if o.isOwn(token) {
		o.refused.Set(id, nil, refusalLife)
	}
}

// noteAdmitted records that a request was let in without a review. That does not extend its grace.
func (o outage) noteAdmitted(id requestID) {
	if end, known := o.scrapers.Get(id); known {
		o.scrapers.Set(id, end, scrapeGap)
	}
}

// graceEnd returns until when a token that a review has just accepted may be used without one.
func graceEnd(token string) time.Time {
	end := time.Now().Add(scrapeGrace)
	if _, expires := (kubeclient.Access{Token: token}).Lifetime(); !expires.IsZero() && expires.Before(end) {
		return expires
	}
	return end
}

// isOwn reports whether a token is the one that the kubelet has given this pod.
func (o outage) isOwn(token string) bool {
	text, err := os.ReadFile(o.ownToken)
	own := strings.TrimSpace(string(text))
	return err == nil && own != "" && subtle.ConstantTimeCompare([]byte(own), []byte(token)) == 1
}

// overLoopback reports whether the HTTP request of a context has arrived at a loopback address.
func overLoopback(ctx context.Context) bool {
	at, ok := ctx.Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return ok && at.IP.IsLoopback()
}

// unanswered reports whether an error of a request means that the API server is down: it was not reached, it took too
// long, or it answered with 5xx, as it does without etcd.
func unanswered(err error) bool {
	var status apierrors.APIStatus
	if errors.As(err, &status) {
		return status.Status().Code >= http.StatusInternalServerError
	}
	return errors.As(err, new(net.Error))
}
