// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

func TestCheckWaitsForEnvoysThatReconnect(t *testing.T) {
	for name, c := range map[string]struct {
		proxy       string
		back, waits time.Duration
		connected   bool
	}{
		"a connected Envoy":            {"pod", 0, 0, true},
		"an Envoy that reconnects":     {"pod", 4 * time.Second, 4 * time.Second, true},
		"an Envoy that stays away":     {"pod", time.Hour, envoyConnectTimeout, false},
		"an Envoy whose pod has ended": {"other", time.Hour, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			got := awaitReconnects(t.Context(), func() []fleet.RunningPod { return []fleet.RunningPod{{UID: "pod"}} },
				func() []xds.Report { return []xds.Report{{Proxy: c.proxy, Connected: time.Since(began) >= c.back}} })
			if waited := time.Since(began); waited != c.waits || got[0].Connected != c.connected {
				t.Errorf("%s: got %+v after %v", name, got, waited)
			}
		})
	}
}

func TestAGatewayLearnsOfItsUnconnectedPods(t *testing.T) {
	c := &Cluster{ClusterConfig: ClusterConfig{Name: "east", XDS: "xds:18000", Certificates: "xds:18001"}}
	web := record.Key{Cluster: "east", Namespace: "shop", Kind: record.KindGateway, Name: "web"}
	began, first, second := time.Now(), &fleet.Provisioner{}, &fleet.Provisioner{}
	for _, step := range []struct {
		name                       string
		writer                     *fleet.Provisioner
		at, podSince               time.Duration
		connected, hinted, changed bool
	}{
		{"the group has just started", first, 0, -time.Hour, false, false, false},
		{"a pod starts", first, time.Minute, time.Minute - envoyConnectTimeout, false, false, false},
		{"it does not connect", first, time.Minute + time.Second, 0, false, true, true},
		{"it still does not", first, 2 * time.Minute, 0, false, true, false},
		{"it connects", first, 3 * time.Minute, 0, true, false, true},
		{"a new writer lacks its report", second, 4 * time.Minute, 0, false, false, false},
		{"the report stays away", second, 4*time.Minute + envoyConnectTimeout, 0, false, true, true},
	} {
		pods := []fleet.RunningPod{{Namespace: "shop", Name: "a", UID: "u", Gateway: "web",
			Since: began.Add(step.podSince)}}
		var reports []xds.Report
		if step.connected {
			reports = []xds.Report{{Proxy: "u"}}
		}
		now := began.Add(step.at)
		changed := c.updateConnectionHints(step.writer, findUnconnectedPods(pods, reports, now), now)
		hint := c.connectionHints.Load().byGateway[web]
		if strings.Contains(hint, "it must reach xds:18000 and xds:18001, so check that DNS") != step.hinted ||
			slices.Contains(changed, web) != step.changed {
			t.Errorf("%s: the hint is %q, and %v have changed", step.name, hint, changed)
		}
	}
}
