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

// gateway is a Gateway together with the reports of its proxies.
type gateway struct {
	assemble.GlobalTarget
	acks        status.Convergence // how many proxies have ACKed everything up to GlobalTarget.Index
	proxies     []xds.Report
	pods        []string // the ready pods, if the fleet is provisioned
	provisioned bool     // Fleetgate runs the Gateway's Envoys, and so knows all of them.
	// behindService means that the status considers whether the fleet's Service hides client addresses. This requires a
	// provisioned fleet and the format level format.ClientAddresses.
	behindService bool
	skipped       bool // The cluster is paused or completely drained, so no rollout waits for it.
	// otherPolicyBlamed means that another policy is blamed first if Envoy rejects the xDS resource that all global
	// policies share.
	otherPolicyBlamed bool
}

// isSubjectTo reports whether a policy version selects the Gateway and has a check for its listeners. p may be nil.
func (g gateway) isSubjectTo(p *record.GlobalPolicy) bool {
	return g.IsSelectedBy(p) && (g.HTTP || p.Attached.Guard.Addresses != nil)
}

// policyRejection returns a proxy's rejection of the Gateway's current global policies, or nil if there is none.
func (g gateway) policyRejection(p xds.Report) *xds.Rejection {
	for _, r := range p.Rejected {
		if r.Name == envoy.GlobalFilter && r.Version == g.Version {
			return &r
		}
	}
	return nil
}

// describeRejection describes the first proxy's rejection of the global policies. It returns "" if no proxy rejects
// them.
func (g gateway) describeRejection() string {
	for _, p := range g.proxies {
		if r := g.policyRejection(p); r != nil {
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

// isCounted reports whether g.acks may include a proxy. The report of a deleted pod lingers for a while.
func (g gateway) isCounted(p xds.Report) bool {
	return !g.provisioned || slices.Contains(g.pods, p.Proxy)
}

// describeLag says why some proxies are not up to date.
func (g gateway) describeLag() string {
	for _, p := range g.proxies {
		if at := slices.IndexFunc(p.Rejected, mayCarryPolicies); at >= 0 && g.isCounted(p) {
			return fmt.Sprintf("Envoy %s rejects %s, which may carry it", p.Name(), p.Rejected[at].Name)
		}
	}
	return fmt.Sprintf("%d of %d Envoys have not acknowledged it", g.acks.Counted-g.upToDateProxies(), g.acks.Counted)
}

// upToDateProxies returns the number of proxies that run the configuration that they are served. It subtracts proxies
// with rejections, because a proxy's ACKed index advances past a rejected resource.
func (g gateway) upToDateProxies() int {
	n := g.acks.Acked
	for _, p := range g.proxies {
		if g.isCounted(p) && slices.ContainsFunc(p.Rejected, mayCarryPolicies) {
			n--
		}
	}
	return max(n, 0)
}

// describeCrash describes an Envoy crash since the current rollout stage began, or returns "" if there is none. If a
// proxy's crashes were not counted when the stage began, the timestamps from its pod decide.
func (g gateway) describeCrash(r *record.GlobalRollout) string {
	for _, p := range g.proxies {
		before, counted := r.Crashes[proxyKey(p)]
		if crashCount(p) > before && (counted || p.Crashes.Since(time.Unix(r.Since, 0).Add(-crashGracePeriod)) > 0) {
			return fmt.Sprintf("Envoy %s crashed (%s)", p.Name(), p.Crashes.Newest().Cause)
		}
	}
	return ""
}

// hasLostProxy reports whether one of the listed proxies has disconnected. A proxy reports a crash only after it
// reconnects.
func (g gateway) hasLostProxy(listed map[string]int) bool {
	return slices.ContainsFunc(g.proxies, func(p xds.Report) bool {
		_, watched := listed[proxyKey(p)]
		return watched && !p.Connected
	})
}

func proxyKey(p xds.Report) string { return record.Hash([]byte(record.Join(p.Fleet, p.Proxy))) }

func crashCount(p xds.Report) int {
	if p.Crashes == nil {
		return 0
	}
	return p.Crashes.Total
}
