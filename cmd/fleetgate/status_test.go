// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
)

func TestWaitingForStatusIgnoresEmptyBackends(t *testing.T) {
	v := api.View{Leader: "a", Failures: []api.Finding{{Severity: api.SeverityError, Reason: "NoEndpoints"}}}
	if api.Summarize(v).Healthy {
		t.Error("a backend without pods is no problem")
	}
	s := api.Summarize(problems.ForRollout(v))
	if !s.Healthy || len(s.Notices) != 1 || !strings.Contains(s.Notices[0], "NoEndpoints") {
		t.Errorf("findings %q, notices %q", s.Findings, s.Notices)
	}
	edge := api.View{Failures: []api.Finding{{Severity: api.SeverityError, Reason: "BackendNotFound"}}}
	if got := problems.ForRollout(edge).Failures[0]; got.Severity != api.SeverityError {
		t.Errorf("the error of a condition became %+v", got)
	}
	v.Leader = ""
	s = api.Summarize(problems.ForRollout(v))
	if s.Healthy || len(s.Notices) != 1 {
		t.Errorf("without a leader: findings %q, notices %q", s.Findings, s.Notices)
	}
}
