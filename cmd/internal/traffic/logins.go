// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// maxLoginPolicies limits the number of policies that have series of their own in Logins.
const maxLoginPolicies = 500

// LoginResult is how an OIDC login or the refresh of a session has ended.
type LoginResult int

// These are the values of LoginResult.
const (
	LoginOK      LoginResult = iota
	LoginRefused             // The provider has refused the client, the user or the token, or its tokens are unusable.
	LoginError               // The provider has failed.
	LoginExpired             // The user has not completed the login in time. A refresh never has this result.
)

var (
	loginResultNames = [...]string{"ok", "refused", "error", "expired"}
	loginLabels      = []string{"policy_namespace", "policy", "result"}
	loginsDesc       = newDesc("logins_total", "OIDC logins, by their result.", loginLabels)
	refreshesDesc    = newDesc("login_refreshes_total", "Refreshes of OIDC sessions, by their result.", loginLabels)
)

// Logins counts the OIDC logins and refreshes of an agent. The zero value is ready for use.
type Logins struct {
	mu       sync.Mutex
	policies map[string]*loginCounts // by NAMESPACE/NAME; "" holds the policies beyond maxLoginPolicies
}

type loginCounts struct {
	logins    [LoginExpired + 1]uint64
	refreshes [LoginExpired]uint64
}

// AddLogin counts a login. policy has the form NAMESPACE/NAME.
func (l *Logins) AddLogin(policy string, result LoginResult) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.countsOf(policy).logins[result]++
}

// AddRefresh counts the refresh of a session.
func (l *Logins) AddRefresh(policy string, result LoginResult) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.countsOf(policy).refreshes[result]++
}

func (l *Logins) countsOf(policy string) *loginCounts {
	if l.policies == nil {
		l.policies = map[string]*loginCounts{}
	}
	if l.policies[policy] == nil && len(l.policies) >= maxLoginPolicies {
		policy = ""
	}
	return getOrCreate(l.policies, policy)
}

// Describe implements prometheus.Collector.
func (l *Logins) Describe(out chan<- *prometheus.Desc) {
	out <- loginsDesc
	out <- refreshesDesc
}

// Collect implements prometheus.Collector. It includes zeros, so that Prometheus sees a first failure as an increase.
func (l *Logins) Collect(out chan<- prometheus.Metric) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for policy, counts := range l.policies {
		namespace, name, _ := strings.Cut(policy, "/")
		for result, n := range counts.logins {
			out <- counter(loginsDesc, n, namespace, name, loginResultNames[result])
		}
		for result, n := range counts.refreshes {
			out <- counter(refreshesDesc, n, namespace, name, loginResultNames[result])
		}
	}
}
