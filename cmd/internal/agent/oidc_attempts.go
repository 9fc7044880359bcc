// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"slices"
	"strings"
)

const (
	// maxConcurrentLoginAttempts is the number of logins that a browser can have in progress at once, for example in
	// several tabs. With short paths, their cookies stay below the 8 KiB that many servers accept in a header.
	maxConcurrentLoginAttempts = 20
	// maxEarlierAttemptsSize limits the bytes of the cookies of all login attempts but the newest.
	maxEarlierAttemptsSize = 28 << 10
	// maxInlinePathLen is the length of the longest return path that fits in the cookie of a login attempt.
	maxInlinePathLen = 2000
)

// addLoginAttempt stores a new login attempt, and deletes the oldest attempts if there are too many.
func (j *cookieJar) addLoginAttempt(state string, a loginAttempt) {
	count, size := 1, 0
	for _, name := range slices.Backward(j.names) {
		// The second condition bounds the number of Set-Cookie headers.
		if strings.HasPrefix(name, loginAttemptCookiePrefix) && count < 2*maxConcurrentLoginAttempts {
			count, size = count+1, size+len(j.values[name])
			if count > maxConcurrentLoginAttempts || size > maxEarlierAttemptsSize {
				j.set(name, "", -1)
			}
		}
	}
	j.setLoginAttempt(state, a)
}

// setLoginAttempt stores a login attempt in a cookie. If takeLoginAttempt has deleted that cookie in the same response,
// the attempt is still stored, because browsers apply Set-Cookie headers in order.
//
// A long return path goes into further cookies, which the next long path overwrites. If each attempt had its own, a few
// tabs that load at once would exceed Envoy's limit for headers, and lock the browser out.
func (j *cookieJar) setLoginAttempt(state string, a loginAttempt) {
	maxAge := int(loginAttemptLifetime.Seconds())
	if len(a.Return) > maxInlinePathLen {
		j.setParts(longPathCookiePrefix, j.encryptValue(longPathCookiePrefix+state, a.Return), maxAge)
		a.Return = []byte(cmp.Or(a.landingPath(), "/"))
	}
	j.set(loginAttemptCookiePrefix+state, j.encryptValue(loginAttemptCookiePrefix+state, a), maxAge)
}

// takeLoginAttempt returns and deletes the login attempt that this browser started with the given state.
func (j *cookieJar) takeLoginAttempt(state string) (a loginAttempt, ok bool) {
	name := loginAttemptCookiePrefix + state
	if !j.decryptValue(name, j.values[name], &a) {
		return a, false
	}
	j.set(name, "", -1)
	if j.decryptValue(longPathCookiePrefix+state, j.joinParts(longPathCookiePrefix), &a.Return) {
		j.deleteParts(longPathCookiePrefix, 0)
	}
	return a, true
}
