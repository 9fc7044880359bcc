// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"context"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// PolicyCount counts the HTTP requests that have reached an AccessPolicy, in any version, since an Envoy started.
type PolicyCount struct {
	// Agent is a random name of the agent that has answered, by which a replica finds the agent's previous count.
	Agent    string  `json:"agent"`
	Enforced Passage `json:"enforced,omitzero"` // Envoy counts this only for global policies.
	Reported Passage `json:"reported,omitzero"` // what the policy would have done if it had not been in Report mode
	// Connections counts the TCP and TLS connections that Envoy has forwarded, and those that only a global policy on
	// trial has refused. Agents of earlier releases omit it.
	Connections Passage `json:"connections,omitzero"`
	// FirewallDown means that Envoy cannot connect to the firewall of a global policy. See Query.Firewall.
	FirewallDown bool `json:"firewallDown,omitempty"`
}

// PolicyCounts holds, by fleet name, the count of each proxy that has answered.
type PolicyCounts map[string][]PolicyCount

// Passage counts the requests that have reached a policy, and how many of these requests have passed it.
type Passage struct {
	Reached int64 `json:"reached"`
	Passed  int64 `json:"passed"`
}

// Plus returns the sum of two counts.
func (p Passage) Plus(q Passage) Passage { return Passage{p.Reached + q.Reached, p.Passed + q.Passed} }

// Refused returns the number of requests that have not passed. It includes the few requests that were waiting for a
// rate limit when Envoy was asked.
func (p Passage) Refused() int64 { return max(p.Reached-p.Passed, 0) }

// readPolicyCount reads the counters of a policy, which is named as NAMESPACE/NAME. It returns nil if Envoy does not
// answer in time.
func (r *RecentCounter) readPolicyCount(policy string) *PolicyCount {
	ctx, cancel := context.WithTimeout(context.Background(), 2*maxWaitForReading)
	defer cancel()
	filter := `\.rbac\.(?:` + regexp.QuoteMeta(resource.GlobalPrefix+policy) + `\.(first|last|only)\.|` +
		regexp.QuoteMeta(resource.ReportPrefix+policy) + `\.shadow_)(allowed|denied)$|` +
		`^tcp\.(stream|` + regexp.QuoteMeta(resource.GlobalPrefix+policy) + `)\.downstream_cx_total$`
	pattern, err := regexp.Compile(filter)
	if err != nil {
		return nil
	}
	out := &PolicyCount{Agent: r.id}
	err = fetchLines(ctx, r.client, r.adminURL+"/stats?type=Counters&filter="+url.QueryEscape(filter),
		func(line string) error {
			name, text, _ := strings.Cut(line, ": ")
			n, err := strconv.ParseInt(text, 10, 64)
			switch m := pattern.FindStringSubmatch(name); {
			case m == nil:
			case m[3] == "":
				out.add(m[1], m[2] == "allowed", n)
			case m[3] == "stream":
				out.Connections = out.Connections.Plus(Passage{Reached: n, Passed: n})
			default:
				out.Connections.Reached += n
			}
			return err
		})
	if err != nil {
		return nil
	}
	return out
}

// readFirewallHealth reads the result of Envoy's health checks of a global policy's firewall. It returns nil if Envoy
// does not answer in time, lacks the firewall's cluster, or still waits for the first lookup or health check.
func (r *RecentCounter) readFirewallHealth(policy string) *PolicyCount {
	ctx, cancel := context.WithTimeout(context.Background(), 2*maxWaitForReading)
	defer cancel()
	namespace, name, _ := strings.Cut(policy, "/")
	cluster := record.GlobalFirewallCluster(record.Object{Namespace: namespace, Name: name})
	var active, healthy bool
	err := fetchLines(ctx, r.client, r.adminURL+"/clusters?filter="+url.QueryEscape("^"+regexp.QuoteMeta(cluster)+"$"),
		func(line string) error {
			if strings.HasPrefix(line, cluster+"::") {
				active, healthy = true, healthy || strings.HasSuffix(line, "::health_flags::healthy")
			}
			return nil
		})
	if err != nil || !active {
		return nil
	}
	return &PolicyCount{FirewallDown: !healthy}
}

// add adds a counter of an RBAC filter. position is as in resource.GlobalPrefix, or empty in Report mode.
func (c *PolicyCount) add(position string, allowed bool, n int64) {
	to := &c.Enforced
	if position == "" {
		to = &c.Reported
	}
	if position != "last" {
		to.Reached += n
	}
	if position != "first" && allowed {
		to.Passed += n
	}
}
