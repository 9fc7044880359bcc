package api

import (
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// An Envoy crash is first reported as a finding, which makes the installation unhealthy. That lasts for
// crashFindingPeriod, or for RecentCrash if the same Gateway's Envoys have had another recent crash. Afterwards the
// crash is only a notice, so that one lost pod among thousands does not keep the whole installation unhealthy. The
// notice ends when the crash is crashNoticePeriod old.
const (
	crashFindingPeriod = time.Minute
	RecentCrash        = 10 * time.Minute // how long a crash counts as recent
	crashNoticePeriod  = time.Hour
)

// DescribeCrash describes how an Envoy ended, as in "crashed (signal: segmentation fault) after 3m2s".
func DescribeCrash(c xds.Crash) string {
	verb, uptime := "crashed", ""
	if c.Hung {
		verb = "hung"
	}
	if c.Uptime > 0 {
		uptime = fmt.Sprint(" after ", time.Duration(c.Uptime)*time.Second)
	}
	return fmt.Sprintf("%s%s (%s)", verb, uptime, c.Cause)
}

// crashFindings returns the crashes of the view's proxies, split into findings and notices.
func (v View) crashFindings() (findings, notices []Finding) {
	now, recent := v.Knowledge.Time, map[string]int{}
	for _, p := range v.Proxies {
		if n := p.Crashes.Since(now.Add(-RecentCrash)); n > 0 {
			recent[p.Fleet] += n
		}
	}
	for _, p := range v.Proxies {
		if p.Crashes.Since(now.Add(-crashNoticePeriod)) == 0 {
			continue
		}
		age, repeated := now.Sub(p.Crashes.Newest().Time), recent[p.Fleet] > 1
		if f := crashFinding(p, repeated); age < crashFindingPeriod || age < RecentCrash && repeated {
			findings = append(findings, f)
		} else {
			notices = append(notices, f)
		}
	}
	return findings, notices
}

func crashFinding(p xds.Report, isError bool) Finding {
	cluster, namespace, name := record.SplitName(p.Fleet)
	last, times := p.Crashes.Newest(), ""
	if p.Crashes.Total > 1 {
		times = fmt.Sprintf(", and was restarted %d times in all", p.Crashes.Total)
	}
	return Finding{Severity: errorIf(isError), Reason: "Crashed",
		Message: fmt.Sprintf("Envoy %s at %s%s: see its log. The changes just before are in fleetgate history proxy/%s",
			DescribeCrash(last), clock(last.Time), times, p.Name()),
		Subject: Ref{Cluster: cluster, Kind: "Proxy", Namespace: namespace, Name: p.Name()},
		Graph:   &Ref{Cluster: cluster, Kind: "Gateway", Namespace: namespace, Name: name}}
}

// crashes adds the findings and notices about Envoy crashes to the summary.
func (s *summary) crashes(v View) {
	line := func(f Finding) string {
		return s.line("", "proxy %s of %s: %s", f.Subject.Name,
			record.FleetName(f.Graph.Cluster, f.Graph.Namespace, f.Graph.Name), f.Message)
	}
	findings, notices := v.crashFindings()
	for _, f := range findings {
		s.Findings = append(s.Findings, line(f))
	}
	for _, f := range notices {
		s.Notices = append(s.Notices, line(f))
	}
}
