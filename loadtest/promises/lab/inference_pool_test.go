// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/inference"
	"github.com/fleetgate/fleetgate/loadtest/internal/model"
	"github.com/fleetgate/fleetgate/loadtest/kube/controlplane"
)

const (
	endlessTokens = int(time.Hour / model.TokenTime) // Such a request lasts longer than the lab.
	fullQueue     = 10                               // The picker counts a server as saturated at half of this.
	pickerPort    = "9002"
)

// modelPool is a cluster with a Gateway, two model servers and their picker.
type modelPool struct {
	bench
	member       string // Fleetgate knows the cluster by this name.
	gateway      model.Client
	pickerConfig string
	picker       poolPod
	servers      []poolPod
	podsStarted  int
}

// poolPod is a pod whose name begins with the name of its cluster.
type poolPod struct{ name, ip string }

func (p *modelPool) startsPod(role string, manifest func(name string) string) poolPod {
	p.podsStarted++
	name := fmt.Sprintf("%s-%s-%d", p.c.Name, role, p.podsStarted)
	p.applies(manifest(name))
	p.wait("pod/"+name, "condition=Ready")
	return poolPod{name, p.kubectl("get", "pod", name, "-o", "jsonpath={.status.podIP}")}
}

func (p *modelPool) startsServers() {
	p.servers = []poolPod{p.startsPod("model", inference.ModelServer), p.startsPod("model", inference.ModelServer)}
}

func (p *modelPool) startsPicker() {
	p.picker = p.startsPod("picker", func(name string) string { return inference.Picker(name, p.pickerConfig) })
}

// client opens a connection for each request, so that requests reach all Envoys and Go repeats none.
func (p *modelPool) client(address, host string) model.Client {
	transport := &http.Transport{DialContext: p.r.Dial, DisableKeepAlives: true}
	return model.Client{Transport: transport, Address: address, Host: host}
}

// queues sends requests straight to servers, until each has a queue of some length. Both it and release return when
// the picker has seen the change.
func (p *modelPool) queues(length int, servers ...poolPod) (release func()) {
	ctx, cancel := context.WithCancel(p.Context())
	var running sync.WaitGroup
	for _, server := range servers {
		direct := p.client(net.JoinHostPort(server.ip, model.Port), "")
		for range model.Slots + length {
			running.Go(func() { direct.Complete(ctx, model.Request{Tokens: endlessTokens, Buffered: true}) })
		}
	}
	p.pickerSees(length, servers)
	return func() {
		cancel()
		running.Wait()
		p.pickerSees(0, servers)
	}
}

func (p *modelPool) pickerSees(queue int, servers []poolPod) {
	client := &http.Client{Transport: p.client("", "").Transport, Timeout: bound}
	for _, server := range servers {
		line := regexp.MustCompile(fmt.Sprintf(`llm_d_epp_per_endpoint_queue_size\{.*%s\b.*\} %d\n`, server.name, queue))
		p.until(fmt.Sprintf("the picker sees a queue of %d at %s", queue, server.name), func() bool {
			_, metrics, _ := pageOf(client.Get("http://" + p.picker.ip + ":9090/metrics"))
			return line.MatchString(metrics)
		})
	}
}

// freezesEndpoints hangs the API server until withAPIServer. It stops the controller manager as withoutAPIServer does.
func (p *modelPool) freezesEndpoints() {
	p.must(p.r.Stop(p.Context(), p.c.Name, "kube-controller-manager"))
	p.must(p.r.Hang(p.Context(), p.c.Name, controlplane.APIServer))
}

// kills sends SIGKILL to pods. It returns a time before the first signal, and a time at which all were dead. The proof
// of death is the end of a connection to the given port.
func (p *modelPool) kills(victims []poolPod, port string) (signalled, dead time.Time) {
	signalled = time.Now()
	for _, victim := range victims {
		witness, err := p.r.Dial(p.Context(), "tcp", net.JoinHostPort(victim.ip, port))
		p.must(err)
		p.must(witness.SetDeadline(time.Now().Add(time.Minute)))
		p.must(p.r.SignalContainers(p.Context(), p.c.Name, "default/"+victim.name, "KILL"))
		if _, err := io.Copy(io.Discard, witness); errors.Is(err, os.ErrDeadlineExceeded) {
			p.Fatalf("the killed pod %s keeps its connections", victim.name)
		}
		witness.Close()
	}
	return signalled, time.Now()
}

// received counts how often the model servers, dead or alive, have logged each ID.
func (p *modelPool) received() map[string]int {
	times := map[string]int{}
	for id := range strings.FieldsSeq(p.kubectl("logs", "-l", "app=llama", "--tail=-1")) {
		times[id]++
	}
	return times
}
