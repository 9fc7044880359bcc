// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/zone"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

const www = "www.example.com"

// gatewayWith returns the Gateway default/gw with a value of the annotation. More listeners may be appended.
func gatewayWith(value string) string {
	return strings.Replace(replicatest.GatewayWith("80"), "name: gw,",
		fmt.Sprintf("name: gw, annotations: {fleetgate.io/dns: %q},", value), 1)
}

func routeFor(hostname string) string {
	return strings.Replace(replicatest.OneBackend, "  rules:", "  hostnames: ['"+hostname+"']\n  rules:", 1)
}

// site is the Gateway of one cluster. Its Envoys acknowledge everything while they are heard, unless they lag.
type site struct {
	fleetState
	lags, unreachable, deadFirewall bool
}

// world runs a Publisher on the real compiler and assembly. It stands in for the Envoys, the clock and the API server.
type world struct {
	*Publisher
	t         testing.TB
	now       time.Time
	state     *assemble.State
	index     uint64
	hashes    map[record.Key]string // hashes has those of the records that put has committed.
	sites     map[string]*site
	model     record.Route // model is the record that the method route copies.
	modelRefs []record.Key
	reads     int          // reads counts the routes that were read.
	told      []record.Key // told lists the routes whose statuses were queued.

	server     sync.Mutex
	stored     map[string]*endpoint.Object
	writes     int
	refuses    bool // refuses makes writes fail.
	unanswered bool // unanswered makes writes fail after they have taken effect.

	certificates problems.CertificateCache
	// foreign holds the records that external-dns does not change. The name servers follow all others at once.
	foreign       map[string][]string
	reaches       func(voter int, address string) bool // reaches says which probes succeed; nil means all.
	probed        int                                  // probed counts the probes of one voter.
	responds      func(address string, r probe.Request) probe.Result
	home          string // home is the cluster of the voters.
	spread        bool   // spread puts each voter into another cluster.
	absent        string // absent is the cluster whose voter does not respond, if they are spread.
	noExternalDNS bool   // noExternalDNS leaves the heartbeat unread.
}

// newWorld returns a world with a leader, and the healthy clusters prod-a, prod-b and so on with the given addresses.
func newWorld(t testing.TB, addresses ...string) *world {
	w := &world{t: t, now: time.Unix(1e9, 0), sites: map[string]*site{}, stored: map[string]*endpoint.Object{},
		hashes: map[record.Key]string{},
		state:  assemble.New(assemble.Config{ControllerNames: []string{replicatest.Controller}})}
	w.Publisher = &Publisher{source: w, log: slog.New(slog.DiscardHandler), inbox: inbox{seenClusters: map[string]bool{}},
		settings: Settings{ttl: time.Minute}, queueStatuses: func(keys []record.Key) { w.told = append(w.told, keys...) }}
	w.certificates.Decrypt = func(sealed, _ []byte) ([]byte, error) { return sealed, nil }
	w.mirrorVerdicts()
	w.model = record.Route{Object: record.Object{Kind: "HTTPRoute", Namespace: "default"},
		Parents: []record.Parent{{Group: "gateway.networking.k8s.io", Kind: "Gateway", Namespace: "default", Name: "gw"}}}
	for i, list := range addresses {
		cluster := "prod-" + strings.Repeat("z", i/26) + string(rune('a'+i%26))
		w.sites[cluster] = &site{fleetState: fleetState{addresses: usableAddresses(strings.Fields(list)),
			health: health{isMember: true, routesComplete: true, hasEnvoy: true}}}
		w.put(cluster, gatewayWith("true"))
	}
	w.configure("example.com=prod-*,shop.example.com=prod-a")
	return w
}

// mirrorVerdicts adds a writer on another replica. When the test ends, it checks that this writer and the leader
// describe each route alike.
func (w *world) mirrorVerdicts() {
	writer := &Publisher{source: w}
	w.Forward = func(_ []record.Key, verdicts []Verdict) { writer.StoreLeaderVerdicts(verdicts) }
	w.t.Cleanup(func() {
		writer.settings = w.settings
		for _, k := range w.objectKeys() {
			for _, h := range w.routeHosts(k) {
				if got, want := writer.verdictFor(h), w.verdictFor(h); got != want &&
					want != verdictUndecided {
					w.t.Errorf("a writer finds %v for %s of %s, and the leader %v", got, h.Name, h.Fleet, want)
				}
			}
		}
	})
}

func (w *world) objectKeys() []record.Key { return w.state.Objects() }
func (w *world) servedIndex() uint64      { return w.index }

func (w *world) routeHosts(k record.Key) []assemble.DNSHost {
	w.reads++
	return w.state.DNSHosts(k)
}

func (w *world) newReader(now time.Time) *hostnames.Reader {
	return &hostnames.Reader{State: w.state, Certificates: w.certificates.Reader(w.state), Now: now,
		Observed: func(fleet string) (out hostnames.Observed) {
			if s := w.sites[clusterOf(fleet)]; s != nil && s.deadFirewall {
				out.Firewall = &api.Finding{Severity: api.SeverityError, Reason: "FirewallUnreachable"}
			}
			return out
		}}
}

func (w *world) Ask(_ context.Context, q zone.Question) zone.Answer {
	targets, foreign := w.foreign[q.Hostname]
	if !foreign {
		targets = q.Targets
	}
	return zone.Answer{Targets: targets, Agrees: slices.Equal(targets, q.Targets)}
}

func (w *world) voterIn(voter int) string {
	if w.spread {
		return someClusters[voter]
	}
	return w.home
}

func (w *world) isAbsent(voter int) bool { return w.spread && w.voterIn(voter) == w.absent }

func (w *world) Connect(_ context.Context, targets []string) []probe.Ballot {
	w.probed += len(targets)
	votes := make([]probe.Ballot, 3)
	for voter := range votes {
		votes[voter].Cluster = w.voterIn(voter)
		if w.isAbsent(voter) {
			continue
		}
		for _, target := range targets {
			address, _, _ := net.SplitHostPort(target)
			votes[voter].Answers = append(votes[voter].Answers, w.reaches == nil || w.reaches(voter, address))
		}
	}
	return votes
}

func (w *world) Request(_ context.Context, requests []probe.Request) [][]probe.Result {
	votes := make([][]probe.Result, 3)
	for voter := range votes {
		if w.isAbsent(voter) {
			continue
		}
		votes[voter] = make([]probe.Result, len(requests))
		for i, r := range requests {
			if address, _, _ := net.SplitHostPort(r.Address); w.reaches == nil || w.reaches(voter, address) {
				votes[voter][i] = w.responds(address, r)
			}
		}
	}
	return votes
}

func (w *world) Silent(_ context.Context, fleets []string) []string {
	if w.now.UnixNano()/int64(probe.Interval)%5 == 0 { // Now and then, the agents answer too late.
		return fleets
	}
	return slices.DeleteFunc(fleets, func(fleet string) bool { return w.sites[clusterOf(fleet)].hasEnvoy })
}

func (w *world) probe() {
	w.table.monitor.Round(w.t.Context(), w, w.now)
	w.table.applications.Round(w.t.Context(), w, w.now)
}

// markRead notes that external-dns has read the DNSEndpoint of a hostname.
func (w *world) markRead(hostname string) {
	read := *w.stored[endpoint.Name(hostname)]
	read.ReadByExternalDNS = true
	w.store(hostname, &read)
	w.run(endpoint.RoundInterval)
}

func (w *world) lastAPIResponse(cluster string) time.Time {
	if w.sites[cluster].unreachable {
		return time.Time{}
	}
	return w.now
}

func (w *world) fleet(name string) fleetState {
	s := w.sites[clusterOf(name)]
	switch {
	case s == nil:
		return fleetState{health: health{addressesUnknown: true}}
	case !s.hasEnvoy:
		s.runningIndex = 0
	case !s.lags:
		s.runningIndex = w.index
	}
	s.globalFailures = hostnames.GlobalRules(w.state, hostnames.GatewayOf(name))
	if s.deadFirewall {
		s.globalFailures += "dead"
	}
	out := s.fleetState
	out.policies = slices.Concat(s.policies, hostnames.GlobalPolicies(w.state, hostnames.GatewayOf(name)))
	return out
}

func (w *world) Follow(_ context.Context, observe endpoint.Observer, _ func(error)) {
	observe(maps.Clone(w.stored), true)
}

func (w *world) Write(_ context.Context, hostname string, o *endpoint.Object) error {
	w.server.Lock()
	defer w.server.Unlock()
	if hostname == heartbeatHost {
		if o != nil {
			o.ReadByExternalDNS = !w.noExternalDNS
		}
		w.store(hostname, o)
		return nil
	}
	if !w.refuses {
		w.writes++
		w.store(hostname, o)
	}
	if w.refuses || w.unanswered {
		return errors.New("no answer")
	}
	return nil
}

func (w *world) store(hostname string, o *endpoint.Object) {
	w.stored[endpoint.Name(hostname)] = o
	w.inbox.addObjects(map[string]*endpoint.Object{endpoint.Name(hostname): o}, false)
}

// configure elects a leader with other domains.
func (w *world) configure(domains string) {
	if err := w.settings.SetDomains(strings.Split(domains, ",")); err != nil {
		w.t.Fatal(err)
	}
	w.elect()
}

func (w *world) elect() {
	w.setTable(newTable(&w.settings, w, &w.inbox))
	w.Follow(w.t.Context(), w.inbox.addObjects, nil)
}

func (w *world) run(d time.Duration) {
	for range d / endpoint.RoundInterval {
		w.now = w.now.Add(endpoint.RoundInterval)
		w.runRound(w.t.Context(), w, w.now)
		w.askRound(w.t.Context(), w)
		if w.now.UnixNano()%int64(probe.Interval) == 0 {
			w.probe()
		}
	}
}

func (w *world) compile(cluster, manifests string) map[record.Key]translate.Put {
	w.t.Helper()
	return replicatest.Compile(w.t, translate.Config{Cluster: cluster,
		Version: func(plain []byte) string { return fmt.Sprintf("%x", sha256.Sum256(plain)) },
		Seal:    func(plain, _ []byte) ([]byte, error) { return plain, nil }}, manifests)
}

// put adds or replaces the records of manifests.
func (w *world) put(cluster, manifests string) {
	w.t.Helper()
	w.commit(w.changesTo(w.compile(cluster, manifests))...)
}

// replace gives a cluster the given records in place of all that put and replace have committed.
func (w *world) replace(cluster string, records map[record.Key]translate.Put) {
	all := w.changesTo(records)
	for k := range w.hashes {
		if _, stays := records[k]; !stays && k.Cluster == cluster {
			all = append(all, assemble.Change{Key: k})
			delete(w.hashes, k)
		}
	}
	w.commit(all...)
}

func (w *world) changesTo(records map[record.Key]translate.Put) (all []assemble.Change) {
	for _, p := range records {
		if content := p.Content(); w.hashes[p.Key] != content.Hash {
			w.hashes[p.Key] = content.Hash
			all = append(all, assemble.Change{Key: p.Key, Cur: &assemble.Content{Content: content, Index: w.index + 1}})
		}
	}
	return all
}

func (w *world) commit(all ...assemble.Change) {
	w.index++
	d := w.state.Apply(all)
	w.Touch(d.Status)
	w.Touch(d.Backends)
}

// useBackend lets the routes that the method route returns from now on forward to a Service of a cluster.
func (w *world) useBackend(cluster string) {
	records := w.compile(cluster, gatewayWith("true")+replicatest.OneBackend)
	route := records[routeKey(cluster, "web")]
	w.model = record.Route{}
	if err := record.Unmarshal(route.Payload, &w.model); err != nil {
		w.t.Fatal(err)
	}
	delete(records, route.Key)
	w.modelRefs = route.Refs
	w.commit(w.changesTo(records)...)
}

func routeKey(cluster, name string) record.Key {
	return record.Key{Cluster: cluster, Namespace: "default", Kind: record.KindRoute, Name: "HTTPRoute/" + name}
}

// route returns a new version of a route, or its deletion if there are no hostnames.
func (w *world) route(cluster, name string, hostnames ...string) assemble.Change {
	out, r := assemble.Change{Key: routeKey(cluster, name)}, w.model
	r.Object.Name, r.Object.Generation, r.Hostnames = name, int64(w.index), hostnames
	if len(hostnames) > 0 {
		p := translate.Put{Key: out.Key, Refs: w.modelRefs, Payload: replicatest.EncodeContent(w.t, r).Payload}
		out.Cur = &assemble.Content{Content: p.Content(), Index: w.index + 1}
	}
	return out
}

// everywhere gives all clusters the route web.
func (w *world) everywhere(hostnames ...string) *world {
	for cluster := range w.sites {
		w.commit(w.route(cluster, "web", hostnames...))
	}
	w.run(time.Second)
	return w
}

func (w *world) drain(cluster string, percent int) {
	w.commit()
	w.sites[cluster].drainedPercent, w.sites[cluster].drainIndex = percent, w.index
}

// targets returns the published addresses of a hostname, each with its weight if it has one.
func (w *world) targets(hostname string) (out []string) {
	if o := w.stored[endpoint.Name(hostname)]; o != nil {
		for _, r := range o.Records {
			for _, target := range r.Targets {
				for _, p := range r.Properties {
					target += "*" + p.Value
				}
				out = append(out, target)
			}
		}
	}
	slices.Sort(out)
	return out
}

// expect lets the leader finish its work, and checks the targets of a hostname.
func (w *world) expect(hostname, want string) {
	w.t.Helper()
	w.run(2 * endpoint.RetryInterval)
	if got := strings.Join(w.targets(hostname), " "); got != want {
		w.t.Fatalf("%s has %q, want %q", hostname, got, want)
	}
}

// expectCondition checks the status and the reason of the route web.
func (w *world) expectCondition(cluster, want string) {
	w.t.Helper()
	k, got := routeKey(cluster, "web"), ""
	s, _ := w.state.RouteStatus(k)
	if c := meta.FindStatusCondition(w.AddConditions(k, s).Parents[0].Conditions, record.ConditionDNS); c != nil {
		got = string(c.Status) + " " + c.Reason
	}
	if got != want {
		w.t.Fatalf("the route of %s has the condition %q, want %q", cluster, got, want)
	}
}
