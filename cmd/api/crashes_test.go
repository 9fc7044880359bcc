package api

import (
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/xds"
)

func TestLoneCrashBecomesANotice(t *testing.T) {
	now := time.Now()
	proxy := func(fleet string, age time.Duration) xds.Report {
		return xds.Report{Fleet: fleet, Connected: true,
			Crashes: &xds.Crashes{Total: 1, Last: []xds.Crash{{Time: now.Add(-age)}}}}
	}
	for _, c := range []struct {
		name              string
		proxies           []xds.Report
		findings, notices int
	}{
		{"fresh", []xds.Report{proxy("c/n/a", time.Second)}, 1, 0},
		{"lone", []xds.Report{proxy("c/n/a", 2*time.Minute), proxy("c/n/b", 2*time.Minute)}, 0, 2},
		{"repeated", []xds.Report{proxy("c/n/a", 2*time.Minute), proxy("c/n/a", 9*time.Minute)}, 2, 0},
		{"over", []xds.Report{proxy("c/n/a", 11*time.Minute), proxy("c/n/a", 2*time.Hour)}, 0, 1},
	} {
		v := View{Leader: "l", Knowledge: Knowledge{Time: now}, Proxies: c.proxies}
		if s := Summarize(v); len(s.Findings) != c.findings || len(s.Notices) != c.notices ||
			len(v.Findings()) != c.findings {
			t.Errorf("%s: findings %q, notices %q", c.name, s.Findings, s.Notices)
		}
	}
}
