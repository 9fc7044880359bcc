// SPDX-License-Identifier: Apache-2.0

package distribution

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/local"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// scaling changes one route again and again in an installation of a given size. Routes and proxies are spread over all
// member clusters.
type scaling struct {
	Proxies  []int
	Routes   int
	Replicas int
	Clusters int
	Changes  int

	Namespaces   int  // see scale
	ScopedRoutes bool `yaml:"scopedRoutes"` // of the Gateways' EnvoyFleet
	Kills        int  // number of replicas that are killed and started again, one after the other
	LeaderKills  int  `yaml:"leaderKills"` // number of times that the leader is killed before these
}

// Estimate implements study.Step.
func (s *scaling) Estimate() time.Duration {
	start := 5*time.Second + time.Duration(s.Routes*(1+s.Replicas))*time.Millisecond
	var sum time.Duration
	for _, n := range s.Proxies {
		sum += start + time.Duration(s.Changes)*200*time.Millisecond +
			time.Duration(n*(10+s.Changes))*time.Millisecond + time.Duration(s.Kills+s.LeaderKills)*start/3
	}
	return sum
}

// Run implements study.Step.
func (s *scaling) Run(ctx context.Context, b *study.Bench) error {
	if min(s.Replicas, s.Clusters, s.Routes/max(1, s.Clusters)) < 1 {
		return fmt.Errorf(
			"%d replicas, %d clusters and %d routes: set at least one replica, one cluster, and one route per cluster",
			s.Replicas, s.Clusters, s.Routes)
	}
	b = b.For(result.Fleetgate)
	if s.ScopedRoutes {
		b = b.For(result.Fleetgate + " with scoped routes")
	}
	b.Note("The change is made in one cluster. \"All proxies\" are those of that cluster.")
	for i, proxies := range s.Proxies {
		if err := s.measure(ctx, b, proxies); err != nil {
			return fmt.Errorf("%d proxies, %d routes, %d replicas, %d clusters: %w",
				proxies, s.Routes, s.Replicas, s.Clusters, err)
		}
		b.Progress(float64(i+1) / float64(len(s.Proxies)))
	}
	return nil
}

func (s *scaling) measure(ctx context.Context, b *study.Bench, proxies int) (err error) {
	installed, err := install(ctx, b, scale{s.Replicas, s.Clusters, s.Routes, s.Namespaces, s.ScopedRoutes, nil})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, installed.close()) }()
	for c := 1; c < min(s.Clusters, proxies); c++ {
		others, err := installed.fleetOf(ctx, local.ClusterName(c), "proxy-", part(proxies, s.Clusters, c), 0,
			installed.XDS()...)
		if err != nil {
			return err
		}
		defer others.Close()
	}
	size := map[string]int{"proxies": proxies, "routes": s.Routes, "replicas": s.Replicas, "clusters": s.Clusters}
	inFirst := part(proxies, s.Clusters, 0)
	if _, err := installed.measure(ctx, b, size, inFirst, s.Changes); err != nil {
		return err
	}
	if err := installed.killLeaders(ctx, b, size, inFirst, s.LeaderKills); err != nil {
		return err
	}
	return installed.killInTurn(ctx, b, size, inFirst, s.Kills)
}

// part returns how many of all items are in one place, if they are spread evenly over the places.
func part(all, places, place int) int { return (all + places - 1 - place) / places }
