// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/globals"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/metrics"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/servingtest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/statuses"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/xds"
)

// installed is a Publisher with a real store, pipeline and API server.
type installed struct {
	*Publisher
	*apiserver.Server
	committed *replicatest.Store
	keeper    *statuses.Keeper
	deposed   atomic.Bool
}

func install(t *testing.T, hostname string) *installed {
	log := slog.New(slog.DiscardHandler)
	in := &installed{Server: apiserver.Start(t), committed: replicatest.NewCommitted(t),
		keeper: statuses.New([]string{replicatest.Controller}, metrics.New(), log)}
	var s Settings
	if err := errors.Join(s.SetDomains([]string{"Example.com.=dev"}), s.SetTTL("30s"),
		s.SetNameServers([]string{"none"})); err != nil {
		t.Fatal(err)
	}
	in.Publisher = New(s, in.keeper, nil, log)
	c := in.committed
	c.Apply(store.Command{Bootstrap: &store.BootstrapCommand{ClusterID: "group", Level: format.Newest}})
	c.Put(gatewayWith("true") + routeFor(hostname))
	c.FinishSweep()
	c.Apply(store.Command{Fleet: &store.Fleet{Name: "dev/default/gw", Provisioned: true, Proxies: []string{"pod"},
		Addresses: []string{"10.96.0.9", ipA, ipB, "2001:db8::1"}, ClusterIPs: []string{"10.96.0.9"},
		UDPAddresses: []string{ipB}}})
	in.keeper.Attach(c.DB, servingtest.Pipeline(t, c, in.Touch), servingtest.Registry(t))
	in.keeper.State.Globals = &globals.Controller{}
	return in
}

func (in *installed) lead() (stop func()) {
	ctx, cancel := context.WithCancel(kubeclient.WithFence(in.T.Context(), func(context.Context) error {
		if in.deposed.Load() {
			return errors.New("deposed")
		}
		return nil
	}))
	var leading sync.WaitGroup
	leading.Go(func() {
		in.Lead(ctx, func() (endpoint.Store, error) {
			return endpoint.NewClient(kubeclient.Cluster{Connect: in.Config(apiserver.FleetgateToken)}, "fleetgate-system")
		}, nil)
	})
	in.T.Cleanup(leading.Wait)
	return func() { cancel(); leading.Wait() }
}

// apply applies the first documents of a file, one to each path.
func (in *installed) apply(file string, paths ...string) {
	text, err := os.ReadFile(file)
	if err != nil {
		in.T.Fatal(err)
	}
	for i, path := range paths {
		in.Apply(path, strings.Split(string(text), "\n---\n")[i])
	}
}

// await keeps the Envoy up to date until an object, or a problem or the summary of the Publisher, contains a text.
func (in *installed) await(path, text string) {
	in.T.Helper()
	in.WaitFor(text, func() bool {
		batch, _ := json.Marshal(map[string]any{"reports": []xds.Report{{Fleet: "dev/default/gw", Proxy: "pod",
			Connected: true, Acked: in.committed.DB.Applied()}}})
		if _, err := in.keeper.Acks.HandleReports(in.T.Context(), "", batch); err != nil {
			in.T.Fatal(err)
		}
		var object []byte
		err := in.Do("GET", path, "", "", &object)
		return strings.Contains(fmt.Sprintf("%s %v %+v", object, err, in.Summary()), text)
	})
}

func TestWithAnAPIServer(t *testing.T) {
	longest := "*." + strings.Repeat(strings.Repeat("a", 42)+".", 5) + "example.com"
	in := install(t, longest)
	path := "/apis/externaldns.k8s.io/v1alpha1/namespaces/fleetgate-system/dnsendpoints/" + endpoint.Name(longest)
	want := fmt.Sprintf(`"endpoints":[{"dnsName":%[1]q,"recordTTL":30,"recordType":"A","targets":["192.0.2.1"]},`+
		`{"dnsName":%[1]q,"recordTTL":30,"recordType":"AAAA","targets":["2001:db8::1"]}]`, longest)
	patch := func(path, body string) {
		if err := in.Do("PATCH", path, "application/merge-patch+json", body, nil); err != nil {
			t.Fatal(err)
		}
	}
	in.deposed.Store(true)
	stop := in.lead()
	in.await(path, "Role fleetgate-home")
	const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/fleetgate-system/"
	in.apply("../../../../deploy/namespace.yaml", "/api/v1/namespaces/fleetgate-system")
	in.apply("../../../../deploy/home-rbac.yaml", rbac+"roles/fleetgate-home", rbac+"rolebindings/fleetgate-home")
	in.await(path, "has no CRD")
	in.apply("testdata/crd.json",
		"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/dnsendpoints.externaldns.k8s.io")
	in.await(path, "deposed")
	in.deposed.Store(false)
	in.await(path, want)
	patch(path, `{"metadata":{"labels":null,"annotations":null},"spec":{"endpoints":[]}}`)
	in.await(path, want)
	in.Remove(path)
	in.await(path, want)

	stop()
	in.lead()
	in.await(path, "Waiting:0 Unread:1 Writes:0 Asked:0 Stale:0 Failing:0 Dead:0 Problem:}")
	patch(path+"/status", `{"status":{"observedGeneration":1}}`)
	in.await(path, "Waiting:0 Unread:0 Writes:0")
	in.committed.Put(gatewayWith("true"))
	in.WaitFor("an unused hostname", func() bool {
		names, _ := in.Prune([]string{longest})
		return len(names) == 1
	})
	in.await(path, "NotFound")
}
