// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// Unless DNS follows the leader to another cluster, nothing withdraws the addresses of a lost home cluster. Edge
// replicas learn them beforehand, so that `fleetgate status` can name them.

// homeAddressesCall asks the leader for the addresses that would stay in DNS if the home cluster were lost.
const homeAddressesCall call.Call[call.Empty, []string] = "home-addresses"

// homeAddressesInterval is how often a replica that feeds edge replicas asks for them.
const homeAddressesInterval = 5 * time.Second

const homeAddressesFile = "home-addresses"

func (r *Registrar) homeAddresses(context.Context, call.Empty) ([]string, error) {
	home, voters := r.Registry.HomeCluster(), r.Registry.ClustersOfVoters()
	elsewhere := slices.DeleteFunc(slices.Clone(voters), func(cluster string) bool { return cluster == home })
	if r.DNSFollowsLeader && 2*len(elsewhere) > len(voters) {
		return nil, nil
	}
	addresses, known := r.Published(home)
	if !known {
		return nil, errors.New("the leader has not read the DNSEndpoints yet")
	}
	return addresses, nil
}

// FollowHomeAddresses keeps the Feed's HomeAddresses up to date until ctx is done.
func FollowHomeAddresses(ctx context.Context, g *group.Group, feed *edge.Feed) {
	loop.Every(ctx, homeAddressesInterval, func() {
		if feed == nil || len(feed.Replicas()) == 0 {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, leaderCallTimeout)
		defer cancel()
		addresses, err := homeAddressesCall.AskLeader(ctx, g, call.Empty{})
		if err == nil { // Otherwise keep the last answer.
			feed.HomeAddresses.Store(new(strings.Join(addresses, " ")))
		}
	})
}

// readHomeAddresses returns what storeHomeAddresses has stored, or "".
func (e *Edge) readHomeAddresses() string {
	text, _ := os.ReadFile(filepath.Join(e.DataDir, homeAddressesFile)) // A new volume has no such file.
	return string(text)
}

// storeHomeAddresses keeps the addresses on disk, because an edge replica may restart while the home cluster is lost.
func (e *Edge) storeHomeAddresses(addresses string) {
	if addresses == e.readHomeAddresses() {
		return
	}
	if err := atomicfile.Write(filepath.Join(e.DataDir, homeAddressesFile), []byte(addresses), 0o600); err != nil {
		e.Log.Debug("cannot record the home cluster's addresses in DNS", "err", err)
	}
}
