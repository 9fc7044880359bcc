// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/result"
)

// gauges reads the resources of the processes that the long run never restarts.
type gauges struct {
	sites   []*site
	replica string   // its directory in the proc file system
	agents  []string // likewise, for each site
	scrape  *http.Client
	metrics *http.Request
	values  map[string][]float64 // by what they measure
}

func newGauges(ctx context.Context, sites []*site) (*gauges, error) {
	home := sites[0]
	replicas, err := awaitReadyPods(ctx, home.bench, install.Namespace+"/fleetgate-0", 1)
	if err != nil {
		return nil, err
	}
	g := &gauges{sites: sites, values: map[string][]float64{}}
	if g.replica, err = home.procOf(replicas[0]); err != nil {
		return nil, err
	}
	for _, s := range sites {
		agent, err := s.procOf(s.proxy)
		if err != nil {
			return nil, err
		}
		g.agents = append(g.agents, agent)
	}
	return g, g.prepareScrape(ctx, replicas[0])
}

// procOf returns the directory of a pod's first process in the proc file system.
func (p *platform) procOf(pod corev1.Pod) (string, error) {
	pid, err := p.pidOf(pod)
	return fmt.Sprintf("/proc/%d/root/proc/%s", p.bench.Subject.Local.Rig.State().Init.PID, pid), err
}

// prepareScrape gets what a Prometheus needs to read the metrics of a replica.
func (g *gauges) prepareScrape(ctx context.Context, replica corev1.Pod) (err error) {
	b := g.sites[0].bench
	k := kubectl(b)
	_, errRole := k.Ask(ctx, "create", "clusterrolebinding", "metrics", "--clusterrole=fleetgate-view",
		"--serviceaccount=default:default")
	token, errToken := k.Ask(ctx, "create", "token", "default", "--duration=72h")
	ca, errCA := k.Ask(ctx, "-n", install.Namespace, "get", "configmap/fleetgate-ca", "-o", `jsonpath={.data.ca\.crt}`)
	g.metrics, err = http.NewRequestWithContext(ctx, http.MethodGet, "https://localhost/metrics", nil)
	if err := errors.Join(errRole, errToken, errCA, err); err != nil {
		return err
	}
	g.metrics.Header.Set("Authorization", "Bearer "+token)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca))
	g.scrape = &http.Client{Timeout: stepTimeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots},
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return b.Subject.Dial(ctx, network, net.JoinHostPort(replica.Status.PodIP, "9901"))
		}}}
	return nil
}

// read takes one sample of everything. It fails if one of the processes has ended.
func (g *gauges) read(ctx context.Context) error {
	home := g.sites[0]
	data := filepath.Join(g.replica, "root/var/lib/fleetgate")
	g.record(nil, "long-store", sizeOfFiles(filepath.Join(data, "store")))
	g.record(nil, "long-raft-log", sizeOfFiles(filepath.Join(data, "raft")))
	err := g.readProcess(nil, "replica", g.replica)
	if home.apiServer.TryRLock() { // The replica asks the API server whether the token is valid.
		err = errors.Join(err, g.readGoroutines())
		home.apiServer.RUnlock()
	}
	for i, s := range g.sites {
		page, errPage := s.fetch(ctx, "tcp", net.JoinHostPort(s.proxy.Status.PodIP, strconv.Itoa(fleet.HealthPort)),
			"/metrics?backends=0")
		err = errors.Join(err, errPage, g.recordGoroutines(s.size, "agent", strings.NewReader(page)),
			g.readProcess(s.size, "agent", g.agents[i]),
			g.readProcess(s.size, "envoy", childOf(g.agents[i])))
		s.record("long-changes", float64(s.changes.Swap(0)))
		s.record("long-slowest-change", time.Duration(s.slowest.Swap(0)).Seconds())
	}
	return err
}

func (g *gauges) record(size map[string]int, metric string, value float64) {
	g.sites[0].bench.Record(metric, size, value)
	name := result.Find(metric).Title
	if size != nil {
		name += fmt.Sprint(", in cluster ", size["cluster"])
	}
	g.values[name] = append(g.values[name], value)
}

func (g *gauges) readProcess(size map[string]int, program, dir string) error {
	status, errStatus := os.ReadFile(filepath.Join(dir, "status"))
	files, errFiles := os.ReadDir(filepath.Join(dir, "fd"))
	_, rest, _ := strings.Cut(string(status), "\nRssAnon:")
	number, _, _ := strings.Cut(rest, "kB")
	kib, errNumber := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if err := errors.Join(errStatus, errFiles, errNumber); err != nil {
		return fmt.Errorf("the %s that should never restart has ended: %w", program, err)
	}
	g.record(size, "long-"+program+"-memory", kib*1024)
	g.record(size, "long-"+program+"-files", float64(len(files)))
	return nil
}

// childOf returns the directory of a process's only child, or a path that does not exist.
func childOf(dir string) string {
	threads, _ := filepath.Glob(filepath.Join(dir, "task", "*", "children")) // fails only for a bad pattern
	for _, file := range threads {
		if children, _ := os.ReadFile(file); len(children) > 0 { // fails if the thread has ended
			return filepath.Join(filepath.Dir(dir), strings.Fields(string(children))[0])
		}
	}
	return filepath.Join(dir, "child")
}

func (g *gauges) readGoroutines() error {
	response, err := g.scrape.Do(g.metrics)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	return g.recordGoroutines(nil, "replica", response.Body)
}

func (g *gauges) recordGoroutines(size map[string]int, program string, metrics io.Reader) error {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(metrics)
	if goroutines := families["go_goroutines"].GetMetric(); len(goroutines) == 1 {
		g.record(size, "long-"+program+"-goroutines", goroutines[0].GetGauge().GetValue())
		return nil
	}
	return errors.Join(fmt.Errorf("the %s's metrics lack go_goroutines", program), err)
}

// sizeOfFiles returns the bytes of the files below a directory, except those that disappear meanwhile.
func sizeOfFiles(dir string) (sum float64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			sum += float64(info.Size())
		}
		return nil
	})
	return sum
}

// judge returns an error for each resource that has not levelled off: the median of the run's last quarter exceeds the
// highest value of its second quarter by more than the given share. So a warm-up and a sawtooth pass.
func (g *gauges) judge(growth float64) (err error) {
	for _, name := range slices.Sorted(maps.Keys(g.values)) {
		all := g.values[name]
		quarter := len(all) / 4
		if quarter == 0 || slices.Max(all) == 0 {
			err = errors.Join(err, fmt.Errorf("%s: too few samples to judge", name))
			continue
		}
		before, last := slices.Max(all[quarter:2*quarter]), slices.Sorted(slices.Values(all[len(all)-quarter:]))
		if after := last[quarter/2]; after > before*(1+growth) {
			err = errors.Join(err, fmt.Errorf("%s: still grows, from %.0f to %.0f", name, before, after))
		}
	}
	return err
}
