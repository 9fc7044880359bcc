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
	acks    status.Convergence // how many proxies have ACKed everything up to GlobalTarget.Index
	proxies []xds.Report
	listed  []string // the proxies that acks counts: see proxiesToCount
	// provisioned means that Fleetgate runs the Gateway's Envoys, or would if it could. Only then does it know that a
	// Gateway has no Envoy. An Envoy that someone else runs may be cut off from Fleetgate, and still serve clients.
	provisioned bool
	// checksClientAddressHiding means that the policy's status takes into account whether the fleet's Service hides
	// client addresses. It is set if the fleet is provisioned without externalTrafficPolicy Local, and the group's
	// format level is at least format.ClientAddresses.
	checksClientAddressHiding bool
	clusterSkipped            bool // The cluster is paused or completely drained, so no rollout waits for it.
	// otherPolicyBlamed means that a rejection by Envoy is attributed to another policy. All global policies share one
	// xDS resource, so a rejection does not tell which of them is at fault.
	otherPolicyBlamed bool
}

// isSubjectTo reports whether a policy version selects the Gateway, and can check the Gateway's traffic. That requires
// either that the Gateway serves HTTP, or that the policy has address rules. The policy may be nil.
func (g gateway) isSubjectTo(p *record.GlobalPolicy) bool {
	return g.IsSelectedBy(p) && (g.HTTP || p.Attached.Guard.Addresses != nil)
}

// whyAddressesHidden returns why the fleet's Service hides the client addresses that a policy version reads, or "" if
// it does not. Call it only if the policy has no other wrong input at this Gateway.
func (g gateway) whyAddressesHidden(p *record.GlobalPolicy) string {
	return g.WrongInput(p.Attached.Guard, g.checksClientAddressHiding)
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

// describeRejection finds the first proxy that rejects the global policies, and describes its rejection. It returns ""
// if there is none.
func (g gateway) describeRejection() string {
	for _, p := range g.proxies {
		if r := g.policyRejection(p); r != nil {
			return fmt.Sprintf("Envoy %s rejected it (%s)", p.Name(),
				kubeclient.Shorten(kubeclient.SanitizeText(strings.TrimSpace(r.Message)), 300))
		}
	}
	return ""
}

func rejectionMayAffectPolicies(r xds.Rejection) bool {
	return r.Name == envoy.GlobalFilter || r.Type == resource.URLs[resource.Listener] ||
		r.Type == resource.URLs[resource.Route]
}

// isCountedInAcks reports whether g.acks may include a proxy. g.proxies keeps the report of a deleted pod for a while.
func (g gateway) isCountedInAcks(p xds.Report) bool {
	return g.listed == nil || slices.Contains(g.listed, p.Proxy)
}

// describeOwnTrouble says why a Gateway has to be counted apart, or returns "" if it does not. Such a Gateway may lack
// the policy for reasons that only its owner can remove, so neither a rollout nor the status waits for it.
func (g gateway) describeOwnTrouble(now time.Time) string {
	switch {
	case g.Outdated || g.acks.Early || g.acks.Counted == 0 && !g.provisioned || g.describeRejection() != "":
		return ""
	case g.acks.Counted == 0:
		return "it has no Envoy"
	case g.acks.Acked < g.acks.Counted && g.keepsCrashing(now):
		return "its Envoys keep crashing"
	}
	for _, p := range g.proxies {
		if at := slices.IndexFunc(p.Rejected, rejectionMayAffectPolicies); at >= 0 && g.isCountedInAcks(p) {
			return fmt.Sprintf("Envoy %s rejects %s, which may carry the policy", p.Name(), p.Rejected[at].Name)
		}
	}
	return ""
}

// countUpToDateProxies returns the number of proxies that run the current global policies. A proxy's ACKed index
// advances even past a rejected resource, so the count excludes each proxy that rejects a resource which may contain
// the policies.
func (g gateway) countUpToDateProxies() int {
	n := g.acks.Acked
	for _, p := range g.proxies {
		if g.isCountedInAcks(p) && slices.ContainsFunc(p.Rejected, rejectionMayAffectPolicies) {
			n--
		}
	}
	return max(n, 0)
}

// hasDisconnectedProxy reports whether a proxy has disconnected, among the proxies whose proxyKey is in the given map.
// A disconnected proxy may have crashed without anyone knowing, because a proxy reports a crash only after it
// reconnects.
func (g gateway) hasDisconnectedProxy(listed map[string]int) bool {
	return slices.ContainsFunc(g.proxies, func(p xds.Report) bool {
		_, watched := listed[proxyKey(p)]
		return watched && !p.Connected
	})
}
