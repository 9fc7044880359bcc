package globals

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// gateway is a Gateway with what its proxies have reported.
type gateway struct {
	assemble.GlobalTarget
	acks          status.Convergence // of all that it is served up to its Index
	proxies       []xds.Report
	pods          []string // the ready ones, if it is provisioned
	provisioned   bool     // Fleetgate runs its Envoys, and so knows them all
	behindService bool     // it is provisioned, and from format.ClientAddresses on, the status considers its Service
	skipped       bool     // its cluster is paused or completely drained, so no rollout waits for it
	// excused means that another policy is blamed first for a rejection of the resource that all share.
	excused bool
}

// isGuardedBy reports whether a version, which may be nil, selects the Gateway and asks anything of its listeners.
func (g gateway) isGuardedBy(p *record.GlobalPolicy) bool {
	return g.IsSelectedBy(p) && (g.HTTP || p.Attached.Guard.Addresses != nil)
}

// refusal returns why a proxy rejects the Gateway's present global policies, nil = it does not.
func (g gateway) refusal(p xds.Report) *xds.Rejection {
	for _, r := range p.Rejected {
		if r.Name == envoy.GlobalFilter && r.Version == g.Version {
			return &r
		}
	}
	return nil
}

// rejection describes the first refusal, "" = there is none.
func (g gateway) rejection() string {
	for _, p := range g.proxies {
		if r := g.refusal(p); r != nil {
			return fmt.Sprintf("Envoy %s rejected it (%s)", p.Name(),
				kubeclient.Shorten(kubeclient.SanitizeText(strings.TrimSpace(r.Message)), 300))
		}
	}
	return ""
}

func mayCarryPolicies(r xds.Rejection) bool {
	return r.Name == envoy.GlobalFilter || r.Type == resource.URLs[resource.Listener] ||
		r.Type == resource.URLs[resource.Route]
}

// counts reports whether a proxy may be among those of acks. The report of a deleted pod stays for a while.
func (g gateway) counts(p xds.Report) bool { return !g.provisioned || slices.Contains(g.pods, p.Proxy) }

// lag says why not all proxies are current.
func (g gateway) lag() string {
	for _, p := range g.proxies {
		if at := slices.IndexFunc(p.Rejected, mayCarryPolicies); at >= 0 && g.counts(p) {
			return fmt.Sprintf("Envoy %s rejects %s, which may carry it", p.Name(), p.Rejected[at].Name)
		}
	}
	return fmt.Sprintf("%d of %d Envoys have not acknowledged it", g.acks.Counted-g.current(), g.acks.Counted)
}

// current returns the number of proxies that run what they are served. An ACKed index passes over rejections.
func (g gateway) current() int {
	n := g.acks.Acked
	for _, p := range g.proxies {
		if g.counts(p) && slices.ContainsFunc(p.Rejected, mayCarryPolicies) {
			n--
		}
	}
	return max(n, 0)
}

// crashDuring describes a crash since the present turn began, "" = there is none. For a proxy that was not counted
// then, the clock of its pod decides.
func (g gateway) crashDuring(r *record.GlobalRollout) string {
	for _, p := range g.proxies {
		before, counted := r.Crashes[proxyKey(p)]
		if crashesOf(p) > before && (counted || p.Crashes.Since(time.Unix(r.Since, 0).Add(-lateCrashes)) > 0) {
			return fmt.Sprintf("Envoy %s crashed (%s)", p.Name(), p.Crashes.Newest().Cause)
		}
	}
	return ""
}

// hasLost reports whether one of the listed proxies has disconnected. It reports a crash only when it is back.
func (g gateway) hasLost(listed map[string]int) bool {
	return slices.ContainsFunc(g.proxies, func(p xds.Report) bool {
		_, watched := listed[proxyKey(p)]
		return watched && !p.Connected
	})
}

func proxyKey(p xds.Report) string { return record.Hash([]byte(record.Join(p.Fleet, p.Proxy))) }

func crashesOf(p xds.Report) int {
	if p.Crashes == nil {
		return 0
	}
	return p.Crashes.Total
}
