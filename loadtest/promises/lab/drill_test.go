// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

// drillLimit is how long clients may fail: 30 s, the interval of external-dns, and the TTL.
const drillLimit = 30*time.Second + time.Second + hostTTL

// drill is an installation that follows failover.md to its end, with the shop in all three clusters.
type drill struct {
	hostLab
	addresses []string // of the shop, by cluster
	trials    *int
}

// TestMeasureDrill hits each cluster with each fault while it has the leader, and kills it once while it does not.
func TestMeasureDrill(t *testing.T) {
	if !measuring {
		t.Skip("takes half an hour: make drill and make measure run it")
	}
	d := startDrill(t)
	for _, f := range clusterFaults {
		for victim := range 3 {
			d.tries(f, victim, victim)
			if f.killed {
				d.tries(f, victim, (victim+1)%3)
			}
		}
	}
}

// TestMeasureDNSSettingsWithVoters: `status` names mistakes in a cluster that does not lead, and voters get the
// installation's settings whichever replica leads.
func TestMeasureDNSSettingsWithVoters(t *testing.T) {
	if !measuring {
		t.Skip("takes four minutes: make measure runs it")
	}
	d := startDrill(t)
	d.leadsFrom(1)
	says := func(text string) {
		d.until("status says "+text, func() bool { return strings.Contains(fmt.Sprint(d.statusLines()), text) })
	}
	third := d.cluster(2)
	third.kubectl("-n", install.Namespace, "patch", "configmap/external-dns", "-p", `{"data": {"owner": "other"}}`)
	says(`the owner "other" in cluster c3`)
	third.kubectl("-n", install.Namespace, "delete", "configmap/external-dns")
	says(`configmaps "external-dns" not found`)

	d.kubectl("-n", install.Namespace, "set", "env", "statefulset/fleetgate", "FLEETGATE_DNS_TTL=7s")
	d.kubectl("-n", install.Namespace, "rollout", "status", "statefulset/fleetgate", patience)
	if out, _ := d.fleetgate("cluster", "voter", "c3"); !strings.Contains(out, `FLEETGATE_DNS_TTL, value: "7s"`) ||
		!d.cluster(1).leads() {
		t.Errorf("while c2 should lead, the manifests of a voter are:\n%s", out)
	}
}

// TestMeasureDrillFindsOldRecords removes the source through which external-dns asks the leader. The drill must then
// see records revert.
func TestMeasureDrillFindsOldRecords(t *testing.T) {
	if !measuring {
		t.Skip("takes five minutes: make measure runs it")
	}
	d := startDrill(t)
	d.leadsFrom(0)
	d.kubectl("apply", "-f", deploy+"examples/external-dns/external-dns.yaml")
	d.kubectl("-n", install.Namespace, "rollout", "status", "deployment/external-dns", patience)
	d.until("status names the danger", func() bool {
		return strings.Contains(fmt.Sprint(d.statusLines()), "could write old records back")
	})
	r := d.keepsResolving(shopHost)
	defer r.stop()
	clusterFaults[0].hits(d.cluster(0))
	d.until("the lost address comes back", func() bool { return len(r.seen(shopHost)) > 2 })
	t.Log(r.seen(shopHost))
}

// TestMeasureDrillFindsTheLostHome kills the home cluster of the release 942debe7, which has no way to survive that.
// The drill's clients must fail at its address, and at a member whose pod is replaced.
func TestMeasureDrillFindsTheLostHome(t *testing.T) {
	if !measuring {
		t.Skip("takes three minutes: make measure runs it")
	}
	u := installsEarlier(t, "942debe7", "none", 3)
	d := drill{hostLab: hostLab{u.bench, u.release.Image}}
	d.startsKnot()
	d.runsReleasedExternalDNS()
	d.kubectl("apply", "-f", deploy+"examples/clusters/load-balancer.yaml")
	d.kubectl("-n", install.Namespace, "set", "env", "statefulset/fleetgate", "FLEETGATE_DNS_DOMAINS="+zone+"=*",
		fmt.Sprint("FLEETGATE_DNS_TTL=", hostTTL), "FLEETGATE_DNS_PROBES=withdraw")
	d.allWell(3)
	d.addsClusters(u.getsCRDs)
	d.deploysShops()
	clients := d.shopping()
	defer clients.end()
	clusterFaults[1].hits(d.cluster(0))
	late := time.Now().Add(drillLimit)
	d.replacesPods(1)
	for _, address := range d.addresses[:2] {
		d.until("clients still fail at "+address, func() bool { return clients.lastFailure(address).After(late) })
	}
}

func startDrill(t *testing.T) drill {
	b := startClusters(t, 3, withExternalDNS(t))
	d := drill{hostLab: hostLab{b, b.r.State().Images["fleetgate"]}, trials: new(0)}
	d.installs("--edge=true") // as by default
	d.setsUpExternalDNS(everySecond...)
	d.follows("failover.md", "## Turn on DNS", nil)
	d.deploysShops()

	r := d.keepsResolving(shopHost)
	defer r.stop()
	provider, source := filepath.Join(t.TempDir(), "provider.env"), d.externalDNSSource()
	d.must(os.WriteFile(provider, []byte(strings.Join(slices.Concat(knotProvider, everySecond), "\n")), 0o600))
	voter := `cluster voter --api-server https://` + d.c.NodeIP.String() + `:6443 ${c/c1/home}`
	begin := time.Now()
	d.followsSection(section{page: "failover.md", heading: "## Survive the loss of any cluster", replace: []string{
		"cluster voter $c", voter, "home", "c1", "prod-eu", "c2", "prod-us", "c3", "provider.env", provider,
		"https://raw.githubusercontent.com/kubernetes-sigs/external-dns/" + source.Version, source.Dir}})
	d.rests()
	t.Logf("| from three replicas at home to DNS that follows the leader | %.0f s |", time.Since(begin).Seconds())
	if seen := r.seen(shopHost); len(seen) > 1 {
		t.Errorf("meanwhile, %s had the answers %v", shopHost, seen)
	}
	return d
}

func (d *drill) deploysShops() {
	for i := range 3 {
		d.cluster(i).kubectl("apply", "-f", deploy+"examples/failover/shop.yaml")
		// As Kubernetes advises, a pod keeps serving until proxies have learnt that it is terminating.
		d.cluster(i).kubectl("patch", "deployment/shop", "-p",
			`{"spec":{"template":{"spec":{"containers":[{"name":"nginx","lifecycle":{"preStop":{"sleep":{"seconds":10}}}}]}}}}`)
	}
	for i := range 3 {
		d.cluster(i).wait("gtw/shop", "condition=Programmed")
		d.addresses = append(d.addresses, d.cluster(i).address("shop"))
	}
	d.resolvesTo(shopHost, d.addresses...)
}

func (d drill) replacesPods(cluster int) {
	d.cluster(cluster).kubectl("rollout", "restart", "deployment/shop")
}

// rests waits until all addresses are in DNS, no Envoy is being replaced, and `status` finds nothing.
func (d drill) rests() {
	d.Helper()
	for i := range 3 {
		d.cluster(i).hasVoters()
		d.cluster(i).kubectl("rollout", "status", "deployment/shop-fleetgate", patience)
	}
	d.resolvesTo(shopHost, d.addresses...)
}

// leadsFrom gives a cluster the leader, and waits until only its external-dns runs.
func (d drill) leadsFrom(cluster int) {
	d.Helper()
	b := d.cluster(cluster)
	d.until(b.c.Name+" leads, and publishes", func() bool {
		if !b.leads() {
			_, _ = b.replica(b.voter(), "replica", "transfer", b.voter())
			return false
		}
		var ready []string
		for i := range 3 {
			pods := d.cluster(i).kubectl("-n", install.Namespace, "get", "pods", "-l", "app=external-dns", "-o",
				"jsonpath={.items[*].status.containerStatuses[0].ready}")
			ready = append(ready, pods)
		}
		return ready[cluster] == "true" && strings.Join(ready, "") == "true"
	})
}

func (d drill) tries(f clusterFault, victim, leader int) {
	name := fmt.Sprintf("%s | %s | %s", placeName(victim), f.name, placeName(leader))
	if !d.Run(regexp.MustCompile(`\W+`).ReplaceAllString(name, "-"), func(t *testing.T) {
		d := d
		d.T = t
		d.leadsFrom(leader)
		d.trial(name, f, victim)
	}) {
		for i := range 3 {
			b := d.cluster(i)
			status, _ := b.replica(b.voter(), "status")
			log, _ := b.try("-n", install.Namespace, "logs", "--prefix", "--tail=300", "-l", "app.kubernetes.io/name")
			envoys, _ := b.try("logs", "--prefix", "--tail=30", "deployment/shop-fleetgate")
			pods, _ := b.try("get", "pods", "-A", "-o", "wide")
			dns, _ := b.try("-n", install.Namespace, "logs", "--prefix", "--tail=200", "-l", "app=external-dns")
			d.Logf("%s:\n%s\n%s\n%s\n%s\n%s", b.c.Name, status, log, envoys, pods, dns)
		}
		d.rests()
	}
}

// trial hits one cluster. Meanwhile the others replace their pods, and get a hostname that the victim's copy of the
// DNSEndpoints lacks. Then the victim returns.
func (d drill) trial(name string, f clusterFault, victim int) {
	*d.trials++
	fresh, lost := fmt.Sprintf("trial-%d.%s", *d.trials, zone), d.addresses[victim]
	others, remaining := []int{(victim + 1) % 3, (victim + 2) % 3}, slices.Sorted(slices.Values(d.addresses))
	if f.in {
		remaining = slices.DeleteFunc(remaining, func(a string) bool { return a == lost })
	}
	r, clients := d.keepsResolving(shopHost, fresh), d.shopping()
	defer r.stop()
	defer clients.end()

	begin := time.Now()
	end := sync.OnceFunc(f.hits(d.cluster(victim)))
	defer end()
	for _, i := range others {
		d.replacesPods(i)
	}
	d.cluster(others[0]).applies(fmt.Sprintf(`{"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute",
		"metadata": {"name": "trial-%d"}, "spec": {"parentRefs": [{"name": "shop"}], "hostnames": [%q],
		"rules": [{"backendRefs": [{"name": "shop", "port": 80}]}]}}`, *d.trials, fresh))
	d.resolvesTo(fresh, d.addresses[others[0]])
	published := time.Since(begin)
	d.until("the record follows", func() bool { return slices.Equal(r.latest(shopHost), remaining) })
	for _, i := range others {
		d.cluster(i).kubectl("rollout", "status", "deployment/shop", patience)
	}
	// The fault lasts beyond the limit, so that late failures show, and an old external-dns has many passes.
	d.until("the fault has lasted", func() bool { return time.Since(begin) > drillLimit+10*time.Second })
	during := len(r.seen(shopHost))

	ended := time.Now()
	end()
	d.rests()
	d.until("the resolver has seen the return", func() bool { return len(r.latest(shopHost)) == len(d.addresses) })
	back := time.Since(ended)
	clients.end()
	r.stop()
	var failing time.Duration
	for _, address := range d.addresses {
		failing = max(failing, clients.lastFailure(address).Sub(begin))
	}
	d.Logf("| %s | %.1f s | %d of %d | %d | %.1f s | %.0f s |", name, failing.Seconds(), len(clients.bad), clients.sent,
		clients.failuresBeside(lost), published.Seconds(), back.Seconds())

	if seen := r.seen(fresh); len(seen) != 2 {
		d.Errorf("a record has gone back: %s had the answers %v", fresh, seen)
	}
	seen := r.seen(shopHost)
	hasLost := func(answer []string) bool { return slices.Contains(answer, lost) }
	if left := slices.IndexFunc(seen, func(a []string) bool { return !hasLost(a) }); f.in &&
		slices.ContainsFunc(seen[left:during], hasLost) {
		d.Errorf("the lost address has come back: %s had the answers %v", shopHost, seen[:during])
	}
	if f.in && len(seen) != 3 || !f.in && len(seen) != 1 {
		d.Errorf("%s had the answers %v", shopHost, seen)
	}
	if failing > drillLimit {
		d.Errorf("clients failed for %v, want at most %v; the last: %v", failing, drillLimit,
			clients.bad[max(0, len(clients.bad)-10):])
	}
}

// shoppers send 20 requests a second, in turn, to the addresses that DNS has returned within the TTL. Each request uses
// a new connection, and is not retried.
type shoppers struct {
	requests
	failures map[string][]time.Time // by address, when the failed requests began; guarded by mu
}

func (d drill) shopping() *shoppers {
	ctx, stop := context.WithCancel(d.Context())
	s := &shoppers{failures: map[string][]time.Time{}}
	s.stop, s.news = stop, sync.NewCond(&s.mu)
	s.work.Go(func() {
		var cached []string
		var expires time.Time
		for n, pace := 0, time.Tick(50*time.Millisecond); ctx.Err() == nil; n++ {
			<-pace
			if now := time.Now(); now.After(expires) {
				addresses, ttl, err := d.queries(d.Context(), shopHost)
				if err != nil || len(addresses) == 0 {
					d.Errorf("%s has no address: %v", shopHost, err)
					return
				}
				cached, expires = addresses, now.Add(ttl)
			}
			address := cached[n%len(cached)]
			s.work.Go(func() { s.get(d.bench, address) })
		}
	})
	s.more(30)
	return s
}

func (s *shoppers) get(b bench, address string) {
	began, wrong := time.Now(), ""
	ctx, cancel := context.WithTimeout(b.Context(), 10*time.Second)
	defer cancel()
	if r, body, err := b.curl(ctx, address+":80", shopHost); !isWelcome(r, body, err) {
		wrong = fmt.Sprintf("%v %.100s", err, body)
		s.mu.Lock()
		s.failures[address] = append(s.failures[address], began)
		s.mu.Unlock()
	}
	s.note(address, wrong)
}

func (s *shoppers) lastFailure(address string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.MaxFunc(append([]time.Time{{}}, s.failures[address]...), time.Time.Compare)
}

func (s *shoppers) failuresBeside(address string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.bad) - len(s.failures[address])
}
