// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/globals"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/metrics"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/servingtest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/statuses"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	repository = "../../../.."
	apex, star = "example.com", "*.apps.example.com"
	// The first name has the form of a classic or an application load balancer, and the next two that of a network one.
	elbEU, elbEU2 = "eu-1.eu-west-1.elb.amazonaws.com", "eu2-1.elb.eu-west-1.amazonaws.com"
	elbUS         = "us-1.elb.us-east-1.amazonaws.com"
	otherCloud    = "lb.other-cloud.test"
	ipEU, ipEU2   = "192.0.2.1", "192.0.2.2"
	ipUS          = "198.51.100.1"
)

var balancers = []balancer{{elbEU, ipEU, "eu-west-1"}, {elbEU2, ipEU2, "eu-west-1"}, {elbUS, ipUS, "us-east-1"},
	{otherCloud, "203.0.113.1", "us-east-1"}}

// aliases returns the records that external-dns makes for names of AWS, as route53.show lists them.
func aliases(targets ...string) string {
	return "A:" + strings.Join(targets, " A:") + " AAAA:" + strings.Join(targets, " AAAA:")
}

// onAWS is a Publisher with a real store, API server and external-dns, and with moto as the DNS provider.
type onAWS struct {
	*installed
	zone      *route53
	hostnames []string
	program   string   // external-dns
	env       []string // its environment
	stop      func()   // ends the Publisher's leadership
}

// withEnvoys stands in for the clusters' Envoys and API servers, which are always up to date.
type withEnvoys struct{ source }

func (s withEnvoys) lastAPIResponse(string) time.Time { return time.Now() }

func (s withEnvoys) fleet(name string) fleetState {
	out := s.source.fleet(name)
	out.hasEnvoy, out.runningIndex = !out.down, s.servedIndex()
	return out
}

// installOnAWS starts everything but the Publisher. Each cluster has a route for each hostname.
func installOnAWS(t *testing.T, addresses map[string]string, hostnames ...string) *onAWS {
	log := slog.New(slog.DiscardHandler)
	a := &onAWS{hostnames: hostnames, stop: func() {}, installed: &installed{Server: apiserver.Start(t),
		committed: replicatest.NewCommitted(t), keeper: statuses.New([]string{replicatest.Controller}, metrics.New(), log)}}
	a.zone = startRoute53(t, a.Server, balancers)
	var s Settings
	a.must(s.SetDomains([]string{"example.com=*"}), s.SetTTL("60s"), s.SetNameServers([]string{a.zone.nameServer}))
	a.Publisher = New(s, a.keeper, nil, log)
	a.source = withEnvoys{a.source}
	a.addClusters(addresses)
	a.keeper.Attach(a.committed.DB, servingtest.Pipeline(t, a.committed, a.Touch), servingtest.Registry(t))
	a.keeper.State.Globals = &globals.Controller{}
	a.startExternalDNS()
	return a
}

func (a *onAWS) must(errs ...error) {
	a.T.Helper()
	if err := errors.Join(errs...); err != nil {
		a.T.Fatal(err)
	}
}

func (a *onAWS) addClusters(addresses map[string]string) {
	c := a.committed
	c.Apply(store.Command{Bootstrap: &store.BootstrapCommand{ClusterID: "group", Level: format.Newest}})
	manifests, id := gatewayWith("true")+routeFor(strings.Join(a.hostnames, "', '")), uint64(1)
	for cluster, list := range addresses {
		id++
		a.change(cluster, func(*store.Cluster) {})
		version, _ := c.DB.Table()
		c.Apply(store.Command{Table: &store.TableCommand{Expect: version,
			Shards: []store.Shard{{ID: id, Cluster: cluster, Owner: "owner", Epoch: id}}}})
		put := &store.PutCommand{Proposer: "owner", Shard: id, Epoch: id, Seq: 1, Swept: true}
		for k, p := range replicatest.Compile(a.T, translate.Config{Cluster: cluster}, manifests) {
			put.Ops = append(put.Ops, store.Op{Key: k, Content: new(p.Content())})
		}
		c.Apply(store.Command{Put: put})
		a.runs(cluster, list, "pod")
	}
}

// runs gives a cluster's Gateway addresses, and its ready Envoys.
func (a *onAWS) runs(cluster, addresses string, pods ...string) {
	a.committed.Apply(store.Command{Fleet: &store.Fleet{Name: record.FleetName(cluster, "default", "gw"),
		Provisioned: true, Proxies: pods, Addresses: strings.Fields(addresses)}})
}

func (a *onAWS) change(cluster string, edit func(*store.Cluster)) {
	entry, _ := a.committed.DB.Cluster(cluster)
	entry.Name = cluster
	edit(&entry)
	a.committed.Apply(store.Command{Cluster: &store.ClusterCommand{Cluster: entry, Expect: entry.Modified}})
}

func (a *onAWS) drain(cluster string, percent int) {
	a.change(cluster, func(c *store.Cluster) { c.Drained = percent })
}

func (a *onAWS) label(cluster, region string) {
	a.change(cluster, func(c *store.Cluster) { c.Labels = map[string]string{"topology.kubernetes.io/region": region} })
}

// restartWith lets a leader with another value of dns.weights take over.
func (a *onAWS) restartWith(weights string) {
	a.stop()
	a.must(a.settings.SetWeights(weights))
	a.stop = a.lead()
}

// startExternalDNS runs external-dns with the flags of the manual's Deployment. Its only AWS endpoint is moto.
func (a *onAWS) startExternalDNS() {
	source, err := build.Source(a.T.Context(), "loadtest/promises/lab/testdata/externaldns", "sigs.k8s.io/external-dns")
	a.must(err)
	builder := exec.Command("go", "run", repository+"/loadtest/internal/externaldns", "aws")
	builder.Stderr = os.Stderr
	program, err := builder.Output()
	a.must(err)
	a.program = string(program)
	const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/fleetgate-system/"
	a.apply(repository+"/deploy/namespace.yaml", "/api/v1/namespaces/fleetgate-system")
	a.apply(repository+"/deploy/home-rbac.yaml", rbac+"roles/fleetgate-home", rbac+"rolebindings/fleetgate-home")
	a.apply(source.Dir+"/config/crd/standard/dnsendpoints.externaldns.k8s.io.yaml",
		"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/dnsendpoints.externaldns.k8s.io")
	a.WaitFor("the CRD", func() bool {
		return a.Do("GET", "/apis/externaldns.k8s.io/v1alpha1/dnsendpoints", "", "", nil) == nil &&
			a.Do("GET", "/apis/externaldns.k8s.io/v1alpha1", "", "", nil) == nil
	})
	home := a.T.TempDir()
	a.must(os.WriteFile(home+"/kubeconfig", []byte(a.Kubeconfig(apiserver.AdminToken)), 0o600))
	a.env = []string{"HOME=" + home, "KUBECONFIG=" + home + "/kubeconfig",
		"EXTERNAL_DNS_KUBECONFIG=" + home + "/kubeconfig", "EXTERNAL_DNS_PROVIDER=aws",
		"EXTERNAL_DNS_DOMAIN_FILTER=example.com", "EXTERNAL_DNS_INTERVAL=500ms", "EXTERNAL_DNS_MIN_EVENT_SYNC_INTERVAL=0s",
		"AWS_ENDPOINT_URL=" + a.zone.endpoint, "AWS_REGION=us-east-1", "AWS_ACCESS_KEY_ID=dummy",
		"AWS_SECRET_ACCESS_KEY=dummy", "AWS_EC2_METADATA_DISABLED=true"}
	manifest, err := os.ReadFile(repository + "/deploy/examples/external-dns/external-dns.yaml")
	a.must(err)
	args := []string{a.program, "--metrics-address=127.0.0.1:0"}
	for _, flag := range regexp.MustCompile(`(?m)^ +- (--\S+)`).FindAllStringSubmatch(string(manifest), -1) {
		args = append(args, strings.NewReplacer("$(OWNER)", "fleetgate", "$(POLICY)", "sync").Replace(flag[1]))
	}
	background(a.T, a.env, args...)
}

// expect waits until all hostnames have the given records, and the Publisher has seen that at the name server. It then
// checks that Route 53 would have refused no batch, and that external-dns has come to rest.
func (a *onAWS) expect(step, want string) {
	a.T.Helper()
	began, batches, listings := time.Now(), 0, 0
	defer func() {
		if a.T.Failed() {
			a.zone.locked(func() { a.T.Logf("refused: %q", slices.Compact(a.zone.refusals)) })
			a.T.Logf("%s has %s; findings: %+v", a.hostnames[0], a.zone.show(a.hostnames[0]), a.Findings())
		}
	}()
	a.WaitFor(step+": "+want, func() bool { return a.allHave(want) && a.isConfirmed() })
	a.T.Logf("%s: confirmed after %.1f s", step, time.Since(began).Seconds())
	a.zone.locked(func() { batches, listings = a.zone.batches, a.zone.listings })
	a.awaitPasses(listings + 2)
	a.zone.locked(func() {
		if a.zone.batches != batches || a.zone.refusals != nil {
			a.T.Errorf("%s: %d batches at rest, and %d refused", step, a.zone.batches-batches, len(a.zone.refusals))
		}
	})
}

func (a *onAWS) allHave(records string) bool {
	return !slices.ContainsFunc(a.hostnames, func(name string) bool { return a.zone.show(name) != records })
}

func (a *onAWS) awaitPasses(listings int) {
	a.WaitFor("a pass of external-dns", func() (done bool) {
		a.zone.locked(func() { done = a.zone.listings >= listings })
		return done
	})
}

// isConfirmed reports whether the Publisher considers all its hostnames published.
func (a *onAWS) isConfirmed() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.table == nil || len(a.table.hosts) < len(a.hostnames) {
		return false
	}
	for _, h := range a.table.hosts {
		if !h.zone.agrees() {
			return false
		}
	}
	return true
}

func (a *onAWS) hasFinding(reason string) bool {
	return slices.ContainsFunc(a.Findings(), func(f api.Finding) bool { return f.Reason == reason })
}

// takeOver runs take-over.sh. Its kubectl runs external-dns on this machine, in place of the pod.
func (a *onAWS) takeOver(args ...string) (string, error) {
	binaries, err := build.Kubernetes(a.T.Context(), os.Stderr)
	a.must(err)
	const objects = "/api/v1/namespaces/fleetgate-system/"
	a.Apply(objects+"configmaps/external-dns",
		`{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "external-dns"}, "data": {"owner": "fleetgate"}}`)
	a.Apply(objects+"secrets/external-dns", `{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "external-dns"},
		"stringData": {"EXTERNAL_DNS_PROVIDER": "aws"}}`)
	dir := a.T.TempDir()
	a.must(os.WriteFile(filepath.Join(dir, "kubectl"), fmt.Appendf(nil, `#!/bin/sh
shift 2
[ "$3" = exec ] || exec '%s/kubectl' "$@"
shift 6
exec '%s' "$@"
`, binaries, a.program), 0o700))
	cmd := exec.Command(repository+"/deploy/examples/external-dns/take-over.sh", append([]string{"home"}, args...)...)
	cmd.Env = append(slices.Clone(a.env), "PATH="+dir+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestMeasureRoute53(t *testing.T) {
	if os.Getenv("FLEETGATE_MEASURE") != "1" {
		t.Skip("fetches moto and builds external-dns: make route53 runs it")
	}
	t.Run("weights for names", weightsForNames)
	t.Run("weights for addresses", weightsForAddresses)
	t.Run("names of two clouds", namesOfTwoClouds)
	t.Run("regions for names", regionsForNames)
	t.Run("regions for addresses", regionsForAddresses)
	t.Run("a record made by hand", aRecordMadeByHand)
	for _, weights := range []string{"route53", "route53-latency"} {
		t.Run("a refused drain with "+weights, func(t *testing.T) { aRefusedDrain(t, weights) })
	}
}

func weightsForNames(t *testing.T) {
	a := installOnAWS(t, map[string]string{"eu": elbEU, "us": elbUS}, www, apex, star)
	both := aliases(elbEU+"*100", elbUS+"*100")
	a.restartWith("route53")
	a.expect("at first", both)
	a.drain("eu", 30)
	a.expect("a partial drain", aliases(elbEU+"*70", elbUS+"*100"))
	a.drain("eu", 100)
	a.expect("a full drain", aliases(elbUS+"*100"))
	a.drain("eu", 0)
	a.expect("its end", both)
	a.runs("us", elbUS)
	a.expect("a failover", aliases(elbEU+"*100"))
	a.runs("us", elbUS, "pod")
	a.expect("its return", both)
	a.restartWith("none")
	a.expect("without weights", aliases(elbEU))
	a.runs("eu", elbEU)
	a.expect("a failover without weights", aliases(elbUS))
	a.runs("eu", elbEU, "pod")
	a.restartWith("route53")
	a.expect("with weights again", both)
}

func weightsForAddresses(t *testing.T) {
	const eu, us = ipEU + " " + ipEU2 + " 2001:db8::1", ipUS + " 2001:db8::2"
	a := installOnAWS(t, map[string]string{"eu": eu, "us": us}, www, apex)
	a.restartWith("none")
	a.expect("without weights", "A:192.0.2.1,192.0.2.2,198.51.100.1 AAAA:2001:db8::1,2001:db8::2")
	a.restartWith("route53")
	a.drain("us", 50)
	both := "A:192.0.2.1,192.0.2.2*100 A:198.51.100.1*50 AAAA:2001:db8::1*100 AAAA:2001:db8::2*50"
	a.expect("a partial drain", both)
	a.runs("eu", eu)
	a.expect("a failover", "A:198.51.100.1*50 AAAA:2001:db8::2*50")
	a.runs("eu", eu, "pod")
	a.expect("its return", both)
	a.runs("us", elbUS, "pod")
	a.expect("a name beside addresses", "A:192.0.2.1,192.0.2.2*100 AAAA:2001:db8::1*100")
	a.runs("eu", eu)
	a.expect("a failover to the name", aliases(elbUS+"*50"))
}

func namesOfTwoClouds(t *testing.T) {
	a := installOnAWS(t, map[string]string{"eu": elbEU, "us": otherCloud}, www)
	both := "CNAME:" + elbEU + "*100 CNAME:" + otherCloud + "*100"
	a.restartWith("route53")
	a.expect("at first", both)
	a.runs("us", otherCloud)
	a.expect("a failover", aliases(elbEU+"*100"))
	a.runs("us", otherCloud, "pod")
	a.expect("its return", both)
}

func regionsForNames(t *testing.T) {
	a := installOnAWS(t, map[string]string{"eu": elbEU, "eu2": elbEU2, "us": elbUS}, www, apex, star)
	weighted := aliases(elbEU+"*100", elbEU2+"*100", elbUS+"*100")
	regional := aliases(elbEU+"@eu-west-1", elbUS+"@us-east-1")
	a.label("eu", "eu-west-1")
	a.label("eu2", "eu-west-1")
	a.label("us", "us-central1")
	a.restartWith("route53-latency")
	a.expect("a region that AWS lacks", weighted)
	a.WaitFor("a finding", func() bool { return a.hasFinding("NoRegion") })
	a.label("us", "us-east-1")
	a.expect("with regions", regional)
	a.WaitFor("no finding", func() bool { return len(a.Findings()) == 0 })
	a.runs("us", elbUS)
	a.expect("a failover to another region", aliases(elbEU+"@eu-west-1"))
	a.runs("us", elbUS, "pod")
	a.expect("its return", regional)
	a.restartWith("route53")
	a.expect("with weights", weighted)
	a.restartWith("route53-latency")
	a.expect("with regions again", regional)
	a.runs("eu", elbEU)
	a.expect("a failover within a region", aliases(elbEU2+"@eu-west-1", elbUS+"@us-east-1"))
	a.restartWith("none")
	a.expect("without weights", aliases(elbEU2))
	a.restartWith("route53-latency")
	a.expect("with regions once more", aliases(elbEU2+"@eu-west-1", elbUS+"@us-east-1"))
}

func regionsForAddresses(t *testing.T) {
	a := installOnAWS(t, map[string]string{"eu": ipEU, "eu2": ipEU2, "us": ipUS}, www, apex)
	a.label("eu", "eu-west-1")
	a.label("eu2", "eu-west-1")
	a.label("us", "us-east-1")
	a.drain("eu", 50)
	a.restartWith("route53-latency")
	a.expect("a partial drain", "A:192.0.2.1,192.0.2.2@eu-west-1 A:198.51.100.1@us-east-1")
	a.label("eu", "us-east-1")
	a.label("us", "eu-west-1")
	a.expect("swapped regions", "A:192.0.2.1@us-east-1 A:192.0.2.2,198.51.100.1@eu-west-1")
	a.drain("eu", 100)
	a.expect("a full drain", "A:192.0.2.2,198.51.100.1@eu-west-1")
}

func aRecordMadeByHand(t *testing.T) {
	a := installOnAWS(t, map[string]string{"eu": elbEU, "us": elbUS}, www, apex, star)
	a.zone.createByHand("<Name>www.example.com</Name><Type>CNAME</Type><TTL>300</TTL><ResourceRecords><ResourceRecord>" +
		"<Value>old.test</Value></ResourceRecord></ResourceRecords>")
	const alias = "<AliasTarget><HostedZoneId>Z32O12XQLNTSW2</HostedZoneId><DNSName>" + elbEU2 + "</DNSName>" +
		"<EvaluateTargetHealth>false</EvaluateTargetHealth></AliasTarget>"
	a.zone.createByHand("<Name>example.com</Name><Type>A</Type>" + alias)
	a.zone.createByHand("<Name>" + star + "</Name><Type>A</Type><SetIdentifier>us/default/gw</SetIdentifier>" +
		"<Weight>100</Weight>" + alias)
	a.restartWith("route53")
	a.WaitFor("all DNSEndpoints", func() bool {
		s := a.Summary()
		return s != nil && s.Writes >= len(a.hostnames) && a.hasFinding(reasonNotInZone)
	})
	out, err := a.takeOver(www)
	if err == nil || !strings.Contains(out, "--existing") {
		t.Errorf("without the existing types: %v\n%s", err, out)
	}
	for _, args := range [][]string{{"--existing=CNAME", www}, {"--existing=A", apex}, {"--existing=own", star}} {
		out, err := a.takeOver(args...)
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}
	both := aliases(elbEU+"*100", elbUS+"*100")
	a.WaitFor("the takeover", func() bool { return a.allHave(both) })
	a.zone.locked(func() { a.zone.refusals = nil })
	a.runs("us", elbUS)
	a.expect("a failover", aliases(elbEU+"*100"))
}

// aRefusedDrain checks that a drain does not count as complete while some DNS answers still have the drained cluster.
func aRefusedDrain(t *testing.T, weights string) {
	a := installOnAWS(t, map[string]string{"eu": elbEU, "us": elbUS}, www, apex, star)
	a.label("eu", "eu-west-1")
	a.label("us", "us-east-1")
	eu, us := elbEU+"*100", elbUS+"*100"
	if weights != "route53" {
		eu, us = elbEU+"@eu-west-1", elbUS+"@us-east-1"
	}
	a.restartWith(weights)
	a.expect("at first", aliases(eu, us))
	a.zone.locked(func() { a.zone.deniesChanges = true })
	a.drain("us", 100)
	a.WaitFor("a refusal", func() (done bool) {
		a.zone.locked(func() { done = a.zone.refusals != nil })
		return done
	})
	asked := a.Summary().Asked
	a.WaitFor("five questions about each hostname", func() bool {
		return a.isConfirmed() || a.Summary().Asked >= asked+5*len(a.hostnames)
	})
	if got := a.Progress("us"); len(got.NotInZone) != len(a.hostnames) || !a.hasFinding(reasonNotInZone) {
		t.Errorf("the drain waits for %v, with the findings %+v", got.NotInZone, a.Findings())
	}
	a.zone.locked(func() { a.zone.deniesChanges, a.zone.refusals = false, nil })
	a.expect("with permission", aliases(eu))
}
