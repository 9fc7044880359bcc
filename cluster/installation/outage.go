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
	// outageTimeout is how long to wait for a TokenReview and SubjectAccessReview if the request is one that is
	// admitted during an API server outage. It is short, because metrics scrapers and the CLI give up before
	// kubeclient.RequestTimeout.
	outageTimeout      = 3 * time.Second
	maxScrapeGap       = 5 * time.Minute // a scraper that pauses for longer than this is forgotten
	scraperGracePeriod = 6 * time.Hour   // how long after its last successful review a scraper may be admitted
	refusalTTL         = 24 * time.Hour  // how long a denial of the pod's own token is remembered
)

// requestID is a hash of the token, the verb and the path of a request.
type requestID [sha256.Size]byte

func idOf(token, verb, path string) requestID {
	return sha256.Sum256([]byte(verb + "\n" + path + "\n" + token))
}

// wildcardRequestID returns the ID that stands for all requests with a token.
func wildcardRequestID(token string) requestID { return idOf(token, "", "") }

// outage decides which requests are admitted while the API server does not answer. It admits a metrics scraper that was
// recently authorized. It also admits a caller inside this replica's pod that has the pod's token, because that caller
// can read all of the replica's keys anyway.
type outage struct {
	ownToken string          // path of the file with the pod's token; empty if there is none
	scrapers *cache.Expiring // maps a scraper's requestID to the end of its grace period
	refused  *cache.Expiring // the requestIDs with the pod's own token that were denied
}

// admits reports whether a request is allowed if the API server does not answer its review.
func (o outage) admits(ctx context.Context, id requestID, token string) bool {
	if end, known := o.scrapers.Get(id); known && time.Now().Before(end.(time.Time)) {
		return true
	}
	_, forbidden := o.refused.Get(id)
	_, unknown := o.refused.Get(wildcardRequestID(token))
	return !forbidden && !unknown && isLoopbackRequest(ctx) && o.isPodToken(token)
}

// note records the outcome of a request's TokenReview and SubjectAccessReview. A nil outcome means that the request was
// allowed.
func (o outage) note(id requestID, token string, outcome error) {
	scrape := idOf(token, "get", "/metrics")
	switch {
	case outcome == nil:
		o.refused.Delete(id)
		o.refused.Delete(wildcardRequestID(token))
		if id == scrape {
			o.scrapers.Set(id, gracePeriodEnd(token), maxScrapeGap)
		}
	// This replica authenticates to the API server with the pod's token. So if the token under review is the pod's and
	// has been revoked, the TokenReview request itself fails with 401.
	case errors.Is(outcome, ErrUnauthenticated), apierrors.IsUnauthorized(outcome):
		o.scrapers.Delete(scrape)
		o.recordRefusal(wildcardRequestID(token), token)
	case errors.Is(outcome, ErrForbidden):
		o.scrapers.Delete(id)
		o.recordRefusal(id, token)
	case !unanswered(outcome):
		o.scrapers.Delete(id)
	}
}

func (o outage) recordRefusal(id requestID, token string) {
	if o.isPodToken(token) {
		o.refused.Set(id, nil, refusalTTL)
	}
}

// noteAdmitted records that a request was admitted without a review, so that a known metrics scraper is not forgotten
// after maxScrapeGap. The scraper's grace period stays the same.
func (o outage) noteAdmitted(id requestID) {
	if end, known := o.scrapers.Get(id); known {
		o.scrapers.Set(id, end, maxScrapeGap)
	}
}

// gracePeriodEnd returns the time until which a token that has just passed a review may be used without another review.
func gracePeriodEnd(token string) time.Time {
	end := time.Now().Add(scraperGracePeriod)
	if _, expires := (kubeclient.Access{Token: token}).Lifetime(); !expires.IsZero() && expires.Before(end) {
		return expires
	}
	return end
}

// isPodToken reports whether a token is the one that the kubelet has given this pod.
func (o outage) isPodToken(token string) bool {
	text, err := os.ReadFile(o.ownToken)
	own := strings.TrimSpace(string(text))
	return err == nil && own != "" && subtle.ConstantTimeCompare([]byte(own), []byte(token)) == 1
}

// isLoopbackRequest reports whether the HTTP request of a context has arrived at a loopback address.
func isLoopbackRequest(ctx context.Context) bool {
	at, ok := ctx.Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return ok && at.IP.IsLoopback()
}

// unanswered reports whether err means that the API server is down: it was unreachable, it timed out, or it answered
// with 5xx, as it does when etcd is down.
func unanswered(err error) bool {
	var status apierrors.APIStatus
	if errors.As(err, &status) {
		return status.Status().Code >= http.StatusInternalServerError
	}
	return errors.As(err, new(net.Error))
}
