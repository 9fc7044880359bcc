// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/inference"
	"github.com/fleetgate/fleetgate/loadtest/internal/model"
	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// completions measures the time to the first event of simulated model servers, for each way to balance among them.
type completions struct {
	Servers  int
	Load     float64 // The requests need this share of the servers' capacity, on average.
	Requests int     // Each balancer gets so many in each round.
	Rounds   int
}

//go:embed completions.yaml
var completionRoutes string

// balancers lists the routes of completionRoutes.
var balancers = []struct{ title, host string }{
	{"llm-d's picker", "picker.example.com"},
	{"least requests", "least-requests.example.com"},
	{"round robin", "round-robin.example.com"},
}

// arrival is a request, with its time from the start of a round.
type arrival struct {
	at     time.Duration
	tokens int
}

// An answer has about shortTokens, or about longTokens with the probability longShare.
const shortTokens, longTokens, longShare = 20, 150, 0.2

// meanGap returns the mean time between two requests.
func (s *completions) meanGap() time.Duration {
	const work = ((1-longShare)*shortTokens + longShare*longTokens) * float64(model.TokenTime)
	return time.Duration(work / (s.Load * float64(s.Servers*model.Slots)))
}

// draw returns the arrivals of a round, which form a Poisson process.
func (s *completions) draw(random *rand.Rand) (all []arrival) {
	var at time.Duration
	for range s.Requests {
		mean := shortTokens
		if random.Float64() < longShare {
			mean = longTokens
		}
		at += time.Duration(random.ExpFloat64() * float64(s.meanGap()))
		all = append(all, arrival{at, mean/2 + random.IntN(mean+1)})
	}
	return all
}

func (s *completions) Estimate() time.Duration {
	turn := time.Duration(s.Requests)*s.meanGap() + longTokens*model.TokenTime
	return time.Duration(s.Rounds*len(balancers))*turn + 20*time.Second
}

func (s *completions) Run(ctx context.Context, b *study.Bench) error {
	if s.Servers < 1 || s.Load <= 0 || s.Requests < 1 || s.Rounds < 1 {
		return errors.New("servers, load, requests and rounds must be above 0")
	}
	if err := s.deploy(ctx, b); err != nil {
		return err
	}
	b.Doing("sending completions")
	random := rand.New(rand.NewPCG(b.Seed, 0))
	for round := range s.Rounds {
		arrivals := s.draw(random)
		for turn := range balancers {
			balancer := balancers[(round+turn)%len(balancers)]
			if err := s.measure(ctx, b.For(b.Subject.Name+" with "+balancer.title), balancer.host, arrivals); err != nil {
				return fmt.Errorf("%s: %w", balancer.title, err)
			}
		}
		b.Progress(float64(round+1) / float64(s.Rounds))
	}
	return nil
}

// deploy builds and starts the servers and the picker, and creates the routes.
func (s *completions) deploy(ctx context.Context, b *study.Bench) error {
	b.Doing("building llm-d's picker (the first time takes some minutes)")
	version, err := build.ModelsAndPicker(ctx, io.Discard)
	if err != nil {
		return err
	}
	b.Note("The %d model servers are simulated, and %.0f%% of their capacity is used. "+
		"The picker is llm-d's %s, with its defaults.", s.Servers, 100*s.Load, version)
	k := install.Kubectl{Rig: b.Subject.Local.Rig, Cluster: b.Subject.Local.Cluster, Progress: io.Discard}
	if err := install.InferencePoolCRD(ctx, k.Rig, io.Discard); err != nil {
		return err
	}
	manifests := completionRoutes + inference.Picker("picker", "")
	for i := range s.Servers {
		manifests += inference.ModelServer(fmt.Sprint("model-", i))
	}
	if err := k.Apply(ctx, manifests); err != nil {
		return err
	}
	// Without its policy, the route for round robin would balance by least requests.
	return k.Do(ctx, "wait", "trafficpolicy/round-robin", "--timeout=3m",
		`--for=jsonpath={.status.ancestors[0].conditions[?(@.type=="Accepted")].status}=True`)
}

// measure sends each request at its time, whether or not earlier requests have ended. None may fail.
func (s *completions) measure(ctx context.Context, b *study.Bench, host string, arrivals []arrival) error {
	transport := &http.Transport{DialContext: b.Subject.Dial, MaxIdleConnsPerHost: len(arrivals)}
	defer transport.CloseIdleConnections()
	client := model.Client{Transport: transport, Address: b.Subject.Address, Host: host}
	if err := s.awaitServers(ctx, client); err != nil {
		return err
	}
	var running sync.WaitGroup
	times, errs, began := make([]float64, len(arrivals)), make([]error, len(arrivals)), time.Now()
	for i, a := range arrivals {
		sleep(ctx, time.Until(began.Add(a.at)))
		running.Go(func() {
			response, err := client.Complete(ctx, model.Request{ID: a.at.String(), PromptBytes: 1024, Tokens: a.tokens})
			times[i], errs[i] = response.FirstEvent.Seconds(), err
		})
	}
	running.Wait()
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	mean := 0.0 // Reports show medians, and the median request does not wait in a queue.
	for _, seconds := range times {
		b.Record("first-event", nil, seconds)
		mean += seconds / float64(len(times))
	}
	b.Record("mean-first-event", nil, mean)
	return nil
}

// awaitServers sends requests until every server has answered.
func (s *completions) awaitServers(ctx context.Context, client model.Client) error {
	answered, sent := map[string]bool{}, 0
	return poll(ctx, 3*stepTimeout, fastInterval, func() (string, error) {
		sent++
		response, err := client.Complete(ctx, model.Request{ID: fmt.Sprint(sent), Tokens: 1})
		if err != nil {
			return "requests fail: " + err.Error(), nil
		}
		answered[response.Pod] = true
		if len(answered) < s.Servers {
			return fmt.Sprintf("only %d servers have answered", len(answered)), nil
		}
		return "", nil
	})
}
