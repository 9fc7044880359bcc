// SPDX-License-Identifier: Apache-2.0

package judge

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"syscall"
	"time"
)

// These are the causes of a request without a response.
const (
	causeRefused = "refused"
	causeReset   = "reset" // includes a connection that was closed before the response
	causeTimeout = "timeout"
	causeOther   = "other error"
)

func (a Answer) isLoss() bool {
	return a.Err != nil || a.Status >= http.StatusInternalServerError || a.Status == http.StatusForbidden
}

// cause returns why a request was not served.
func (a Answer) cause() string {
	is := func(target error) bool { return errors.Is(a.Err, target) }
	failure, isNetwork := errors.AsType[net.Error](a.Err)
	switch {
	case a.Err == nil:
		return fmt.Sprint("status ", a.Status)
	case is(syscall.ECONNREFUSED):
		return causeRefused
	case is(syscall.ECONNRESET), is(syscall.EPIPE), is(io.EOF), is(io.ErrUnexpectedEOF):
		return causeReset
	case isNetwork && failure.Timeout():
		return causeTimeout
	}
	return causeOther
}

// excuses reports whether a suspended rule explains why an Envoy has not served a request.
func (e *envoyState) excuses(a Answer, protected bool) bool {
	switch a.cause() {
	case causeRefused, causeReset:
		return e.isExempt(RequestLost, a.Sent)
	case causeTimeout:
		return e.isExempt(RequestTimedOut, a.Sent)
	}
	return a.Err == nil && protected && e.isExempt(ValidUserDenied, a.Sent)
}

// recordLoss counts a request that was not served, and adds a violation unless the loss is excused.
func (j *Judge) recordLoss(e *envoyState, request string, protected bool, a Answer) {
	if j.verdict.Lost == nil {
		j.verdict.Lost = map[string]int{}
	}
	j.verdict.Lost[a.cause()]++
	if !e.excuses(a, protected) {
		j.addViolationLocked(a.Sent, RequestLost, "Envoy "+e.name, "%s: %s after %v (%v, %.200q)", request, a.cause(),
			time.Since(a.Sent).Round(time.Millisecond), a.Err, a.Body)
	}
}
