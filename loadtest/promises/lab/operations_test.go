// SPDX-License-Identifier: Apache-2.0

package lab

import "testing"

// TestOperations does an operator's chores on one installation, which has a member cluster with edge replicas. Both
// clusters get requests all the time, and none fails. Each step also runs alone, as with -run TestOperations/keys.
func TestOperations(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	defer d.end()
	member := d.r.Cluster(1)
	bench{t, d.r, member}.kubectl("apply", "--server-side", "-f", exportsCRD)
	d.joins(member, member.Name)
	d.getsEdge(member)
	for _, step := range []struct {
		name string
		do   func(desk)
	}{
		{"networks", func(d desk) { d.connectsPodNetworks() }},
		{"keys", func(d desk) { d.rotatesKeys() }},
		{"restore", desk.backsUpAndRestores},
		{"rollout", func(d desk) { d.rollsOutEnvoys() }},
	} {
		if !t.Run(step.name, func(t *testing.T) {
			d := d
			d.T = t
			step.do(d)
			d.check()
		}) {
			return
		}
	}
}
