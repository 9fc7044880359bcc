package policytest

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cluster/member/manifest"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// The tests of this file let two features meet on one route of a real Envoy. Envoy must accept that and survive it, and
// each feature must still do its job, unless a condition says why not.

var (
	pairsSeed     = flag.Uint64("pairs.seed", 1, "chooses the sample of pairs, and the values of features")
	pairsOnly     = flag.String("pairs.only", "", "run only the pairs whose description contains this text")
	pairsPatience = flag.Duration("pairs.patience", patience,
		"how long a job waits for a response, or for what follows it")
)

const (
	sampledPairs   = 400
	trialsPerEnvoy = 150
	shrunkFailures = 3
)

// TestPairs runs each feature alone and beside a refusal, each server with each setting, and a sample of the others.
func TestPairs(t *testing.T) {
	if testing.Short() {
		t.Skip("short: it takes half a minute")
	}
	random := rand.New(rand.NewPCG(*pairsSeed, 0))
	shared := slices.DeleteFunc(slices.Clone(pairFeatures), func(f *pairFeature) bool { return !f.shared })
	lucky := oneOf(dice{random}, shared...) // each of them needs Envoys of its own
	var cases, rest []pairCase
	for _, c := range allPairs(random) {
		sharing := slices.DeleteFunc(slices.Clone(c.features), func(f *pairFeature) bool { return !f.shared })
		switch {
		case c.has(calledServer) && c.has(backendSetting):
			if c.kind == onlyHTTP {
				cases = append(cases, c)
			}
		case len(sharing) > 1 || len(sharing) == 1 && sharing[0] != lucky: // only TestMeasurePairs runs these
		case len(c.features) == 1 || c.has(neighbour) || c.has(headerReader) && c.kind == onlyHTTP &&
			slices.ContainsFunc(c.features, setsHeaders):
			cases = append(cases, c)
		default:
			rest = append(rest, c)
		}
	}
	random.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	runPairs(t, append(cases, rest[:sampledPairs]...))
}

func setsHeaders(f *pairFeature) bool {
	return f.class == calledServer || slices.Contains(loginFeatures, f)
}

func TestMeasurePairs(t *testing.T) {
	if !measuring() {
		t.Skip("make measure runs it; TestPairs is its small form")
	}
	runPairs(t, allPairs(rand.New(rand.NewPCG(*pairsSeed, 0))))
}

// casesOf returns a case for each kind of route on which some features can meet.
func casesOf(seed uint64, features ...*pairFeature) (out []pairCase) {
	var taken []string
	for _, f := range features {
		taken = append(taken, strings.Fields(f.takes)...)
	}
	slices.Sort(taken)
	if len(slices.Compact(slices.Clone(taken))) < len(taken) {
		return nil
	}
	for _, kind := range []string{onlyHTTP, onlyGRPC} {
		if !slices.ContainsFunc(features, func(f *pairFeature) bool { return f.only != "" && f.only != kind }) {
			out = append(out, pairCase{kind, seed, features})
		}
	}
	return out
}

// allPairs returns each feature alone, and with each other one. Half of the pairs get another kind of backend too.
func allPairs(random *rand.Rand) (out []pairCase) {
	for i, a := range pairFeatures {
		out = slices.Concat(out, casesOf(0, a), casesOf(*pairsSeed, a))
		for _, b := range pairFeatures[i+1:] {
			seed, features := 1+random.Uint64N(1e6), []*pairFeature{a, b}
			if a.shared || b.shared { // trials with the same values share an Envoy
				seed = *pairsSeed
			} else if kind := oneOf(dice{random}, kindsOfBackends...); a.class != backendKind && random.IntN(2) == 0 &&
				!kind.shared && b.class != neighbour && (a.class != calledServer || b.class != backendSetting) {
				features = []*pairFeature{kind, a, b}
			}
			out = append(out, casesOf(seed, features...)...)
		}
	}
	return out
}

// pairResult is the outcome of a trial.
type pairResult struct {
	pairCase
	job, failure string           // "" = none has failed
	outcome      string           // without a failure
	limited      []record.Problem // see complaints.limited
}

// runPairs runs cases, reports their failures, and logs how often each outcome occurred.
func runPairs(t *testing.T, cases []pairCase) {
	w, batches, outcomes := startPairWorld(t), map[string][]pairCase{}, map[string]int{}
	for _, c := range cases {
		if strings.Contains(c.String(), *pairsOnly) {
			key := manifestsOf(w.newTrial(c, 0).sharedObjects())
			batches[key] = append(batches[key], c)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(batches)) {
		for batch := range slices.Chunk(batches[key], trialsPerEnvoy) {
			results, broken := w.runBatch(t, batch)
			if broken != "" {
				results = []pairResult{w.culprit(t, batch, broken)}
			}
			for _, r := range results {
				outcomes[r.outcome]++
				if r.failure != "" {
					w.report(t, r, outcomes[r.outcome] <= shrunkFailures)
				}
			}
		}
	}
	for _, outcome := range slices.Sorted(maps.Keys(outcomes)) {
		t.Logf("%5d %s", outcomes[outcome], outcome)
	}
	t.Logf("%d features, %d Gateways", len(pairFeatures), len(batches))
}

// report reports a failure, in one line or else shrunk and with its manifests.
func (w *pairWorld) report(t *testing.T, r pairResult, fully bool) {
	if !fully {
		t.Errorf("%v: %s: %s", r.pairCase, r.job, strings.Split(r.failure, "\n")[0])
		return
	}
	r = w.shrink(t, r)
	tr := w.newTrial(r.pairCase, 0)
	t.Errorf("%v: %s: %s\n%s", r.pairCase, r.job, r.failure, manifestsOf(append(tr.objects(), tr.sharedObjects()...)))
}

// wholeBatch is the job of a failure that concerns a whole Envoy.
const wholeBatch = "Envoy"

// culprit halves a batch that Envoy rejects or does not survive, until one case is left.
func (w *pairWorld) culprit(t *testing.T, batch []pairCase, broken string) pairResult {
	for len(batch) > 1 {
		half := batch[:len(batch)/2]
		if _, why := w.runBatch(t, half); why != "" {
			batch, broken = half, why
		} else {
			batch = batch[len(half):]
		}
	}
	return pairResult{pairCase: batch[0], job: wholeBatch, failure: broken, outcome: "failed"}
}

// shrink leaves out features and choices for as long as the same job fails.
func (w *pairWorld) shrink(t *testing.T, r pairResult) pairResult {
	var smaller []pairCase
	for i := range r.features {
		smaller = append(smaller, pairCase{r.kind, r.seed, slices.Delete(slices.Clone(r.features), i, i+1)})
	}
	if r.seed != 0 {
		smaller = append(smaller, pairCase{r.kind, 0, r.features})
	}
	for _, c := range smaller {
		results, broken := w.runBatch(t, []pairCase{c})
		if broken != "" {
			results = []pairResult{{pairCase: c, job: wholeBatch, failure: broken}}
		}
		if results[0].job == r.job {
			return w.shrink(t, results[0])
		}
	}
	return r
}

func manifestsOf(objects []tree) string {
	var out bytes.Buffer
	for _, o := range objects {
		out.WriteString("---\n")
		if err := json.NewEncoder(&out).Encode(o); err != nil {
			panic(err)
		}
	}
	return out.String()
}

// runBatch runs cases that agree on the Gateway in one Envoy. broken says why that Envoy has failed, "" = it has not.
func (w *pairWorld) runBatch(t *testing.T, batch []pairCase) (results []pairResult, broken string) {
	broken = "the configuration is not served: see the log above"
	t.Run("Envoy", func(t *testing.T) {
		w.forget()
		trials := make([]*trial, len(batch))
		results = make([]pairResult, len(batch))
		for i, c := range batch {
			trials[i] = w.newTrial(c, i)
		}
		r := w.startEnvoy(t, trials)
		served := r.state.Resources(r.fleet())
		var running sync.WaitGroup
		turns := make(chan struct{}, 16)
		for i, tr := range trials {
			turns <- struct{}{}
			running.Go(func() {
				tr.rig, tr.served = r, served
				results[i] = tr.run()
				<-turns
			})
		}
		running.Wait()
		if r.alive() {
			broken = ""
		} else {
			broken = "the process has ended"
		}
	})
	return results, broken
}

func (w *pairWorld) startEnvoy(t *testing.T, trials []*trial) *rig {
	o := usingLimits(t, "", "", fmt.Sprint("grpc://127.0.0.1:", w.ports["limits"][0]))
	o.bootstrap = func(r *rig, c *xds.BootstrapConfig) {
		providerAgent(&w.provider.ahead, nil).bootstrap(r, c)
		c.NameServer, c.CollectorCluster = w.nameServer, envoy.CollectorCluster
		c.Collector = fmt.Sprint("127.0.0.1:", w.ports["collector"][0])
	}
	o.edit = func(bootstrap []byte) []byte { // by default, a span may wait five seconds for others
		return bytes.Replace(bootstrap, []byte(`"static_layer": {`),
			[]byte(`"static_layer": {"tracing.opentelemetry.min_flush_spans": 1,`), 1)
	}
	o.events = func(r *rig) (out []event.Event) {
		for _, tr := range trials {
			out = append(out, tr.admit(r.port)...)
		}
		return out
	}
	return start(t, edgeWith(httpListener, "")+w.manifests+manifestsOf(trials[0].sharedObjects()), o)
}

// admit returns the events for the objects of a trial, or none if a schema refuses one.
func (tr *trial) admit(port int) (out []event.Event) {
	text := strings.ReplaceAll(manifestsOf(tr.objects()), `"$PORT"`, strconv.Itoa(port))
	file := manifest.Options{Namespace: "shop"}.Parse("trial.yaml", []byte(text))
	if len(file.Problems) > 0 {
		tr.invalid = file.Problems[0].Message
		return nil
	}
	for _, entry := range file.Entries {
		entry.Object.SetGeneration(1)
		out = append(out, event.Of(entry.Object))
	}
	return out
}

// run checks the jobs of a trial's features.
func (tr *trial) run() (r pairResult) {
	r = pairResult{pairCase: tr.pairCase, job: "all", outcome: "both do their jobs"}
	tr.clients = map[string]*http.Transport{}
	defer func() {
		for _, c := range tr.clients {
			c.CloseIdleConnections()
		}
	}()
	tr.complaints = tr.readComplaints()
	r.limited = tr.limited
	r.failure = failureOf(func() {
		valid := tr.invalid == "" && len(tr.lines)+len(tr.limited) == 0
		expect(len(tr.features) != 1 || valid, "a valid feature", fmt.Sprint(tr.invalid, tr.lines, tr.limited))
		if tr.invalid != "" {
			r.outcome = "refused by a schema: " + tr.invalid
		} else if tr.ofRoute && tr.closed() {
			r.outcome = fmt.Sprintf("closed, with a condition: %.120s", tr.lines[0])
		} else {
			tr.runJobs(&r)
		}
	})
	if r.failure == "" {
		r.job = ""
	} else {
		r.outcome, r.failure = "failed", r.failure+"\n"+strings.Join(tr.lines, "\n")
	}
	return r
}

// closed reports whether a rule with a problem answers 500, or is not served.
func (tr *trial) closed() bool {
	x := tr.send(tr.base)
	return len(x.reached) == 0 && !tr.admitted(x) && (x.is(http.StatusInternalServerError) || x.is(http.StatusNotFound))
}

func (tr *trial) runJobs(r *pairResult) {
	tr.prepare()
	tr.passes(tr.base)
	for i, f := range tr.features {
		r.job = f.name
		switch {
		case hasField(tr.faults, f.field):
			if failureOf(tr.jobs[i]) != "" {
				r.outcome = "excused by a condition: " + f.field
			}
		case !hasField(tr.limited, f.field):
			tr.jobs[i]()
		case !measuring() || failureOf(tr.jobs[i]) != "": // such a job may fail only when its patience ends
			r.outcome = "limited, as a notice says: " + f.field
		}
	}
	r.job = "all"
	for _, disguise := range tr.disguises {
		for _, p := range tr.refused {
			if p.body == "" { // upgrades and preflights have none
				tr.staysOut(disguise(p))
			}
		}
	}
	for _, id := range tr.refusals {
		expect(len(tr.seen(id, "mirror")) == 0, "no copy of a refused request", id+" has one")
	}
}

func failureOf(job func()) (failure string) {
	defer func() {
		if p := recover(); p != nil {
			text, ok := p.(jobFailure)
			failure = string(text)
			if !ok {
				panic(p)
			}
		}
	}()
	job()
	return ""
}

// complaints are what the statuses of a trial's objects report.
type complaints struct {
	lines    []string         // the bad conditions, for people
	ofRoute  bool             // a route has a bad condition
	faults   []record.Problem // behind the bad conditions
	limited  []record.Problem // the notices about settings that others limit
	withheld []record.Problem // the settings that servers do not get, which excuse nothing for backends
}

// hasField reports whether one of the problems is about a field. No problem is about the field "".
func hasField(problems []record.Problem, field string) bool {
	return field != "" && slices.ContainsFunc(problems, func(p record.Problem) bool { return p.Field == field })
}

func (tr *trial) readComplaints() (out complaints) {
	state := tr.rig.state
	for _, o := range append(tr.objects(), tr.sharedObjects()...) {
		kind, name := o["kind"].(string), valueAt(o, "metadata.name")
		k := record.Key{Cluster: tr.rig.cluster, Namespace: "shop", Kind: record.KindPolicy, Name: record.Join(kind,
			name)}
		policy, _ := state.PolicyStatus(k)
		out.add(kind, policy.Conditions, policy.Problems)
		for _, a := range policy.Ancestors {
			out.add(kind, a.Conditions, a.Problems)
		}
		if kind == "EnvoyFleet" {
			class, _ := state.ClassStatus(record.Key{Cluster: k.Cluster, Kind: record.KindClass, Name: "envoy"})
			out.add(kind, class.Conditions, nil)
		}
		k.Kind = record.KindRoute
		route, _ := state.RouteStatus(k)
		for _, p := range route.Parents {
			out.add(kind, p.Conditions, p.Problems)
		}
	}
	return out
}

// add adds the conditions of an object of a kind, and the problems behind them.
func (c *complaints) add(kind string, conditions []metav1.Condition, problems []record.Problem) {
	for _, condition := range api.Conditions(conditions) {
		own := slices.DeleteFunc(slices.Clone(problems), func(p record.Problem) bool { return p.Condition != condition.Type })
		faults := slices.DeleteFunc(slices.Clone(own), isWithheld)
		if len(faults) < len(own) {
			c.withheld = append(c.withheld, slices.DeleteFunc(own, func(p record.Problem) bool { return !isWithheld(p) })...)
			if len(faults) == 0 {
				continue
			}
		}
		switch {
		case condition.Type == record.ConditionSettingsLimited:
			c.limited = append(c.limited, faults...)
		case condition.Bad():
			c.lines = append(c.lines, fmt.Sprintf("%s: %s %s: %s", kind, condition.Type, condition.Reason, condition.Message))
			c.faults, c.ofRoute = append(c.faults, faults...), c.ofRoute || slices.Contains(api.RouteKinds, kind)
		}
	}
}

func isWithheld(p record.Problem) bool { return p.Code == record.CodeSettingWithheld }
