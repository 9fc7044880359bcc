package agent

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"sync"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"golang.org/x/time/rate"
	"k8s.io/utils/lru"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

const (
	// Each policy may log policyLogBurst lines at once, and then one a second.
	policyLogBurst = 20
	// maxPolicyLogLimiters limits how many per-policy log rate limiters are kept in memory.
	maxPolicyLogLimiters = 1000
)

// reportModeLogger logs the requests that policies in Report mode would deny.
type reportModeLogger struct {
	log *slog.Logger
	now func() time.Time

	mu       sync.Mutex
	limiters *lru.Cache // maps a policy to its *rate.Limiter
}

func newReportModeLogger(c Config) *reportModeLogger {
	if c.Now == nil {
		c.Now = time.Now
	}
	return &reportModeLogger{log: c.Log, now: c.Now, limiters: lru.New(maxPolicyLogLimiters)}
}

// logAndAllow logs the request and always allows it. It omits the query from the log, since the query may hold
// credentials.
func (s *reportModeLogger) logAndAllow(_ context.Context, r *authRequest) (*authv3.CheckResponse, error) {
	var report envoy.Report
	if err := json.Unmarshal(r.settings, &report); err != nil {
		return nil, err
	}
	if s.mayLog(report.Policy) {
		failed := r.metadata.GetFilterMetadata()[report.Namespace].GetFields()[report.Key].GetStringValue()
		_, check, _ := strings.Cut(failed, " ")
		path, _, _ := strings.Cut(r.GetPath(), "?")
		s.log.Info("an AccessPolicy would refuse a request", "policy", report.Policy, "check", check,
			"client", r.clientAddress, "method", r.GetMethod(), "host", r.GetHost(), "path", path[:min(len(path), 1024)],
			"request", strings.Join(r.headers("x-request-id"), ","))
	}
	return allow(&authv3.OkHttpResponse{}), nil
}

func (s *reportModeLogger) mayLog(policy string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	allowance, ok := s.limiters.Get(policy)
	if !ok {
		allowance = rate.NewLimiter(1, policyLogBurst)
		s.limiters.Add(policy, allowance)
	}
	return allowance.(*rate.Limiter).AllowN(s.now(), 1)
}
