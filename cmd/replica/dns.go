// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/copies"
	"github.com/fleetgate/fleetgate/shard"
)

func setDNSFollowLeader(c *Config, v []string) (err error) {
	if c.dnsFollowLeader, err = strconv.ParseBool(v[0]); err != nil {
		return fmt.Errorf("%q is not true or false", v[0])
	}
	return nil
}

func (c *Config) dnsFollowsLeader() bool { return c.dnsFollowLeader && c.dns.Enabled() }

func dnsInstallation(r *replica) copies.Installation {
	in := copies.Installation{Registry: r.registry, Namespace: r.cfg.installedIn(), Log: r.log}
	if r.cfg.dnsFollowsLeader() {
		in.Keeper = &r.dnsCopies
	}
	return in
}

func (r *replica) dnsProblems() []shard.Problem {
	return slices.Concat(r.dnsCopies.Problems(), r.dns.Problems())
}
