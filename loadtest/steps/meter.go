// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"time"

	"golang.org/x/sys/unix"

	"github.com/fleetgate/fleetgate/loadtest/study"
)

// meter measures the cost of changes: what each role has used since the last reading.
type meter struct {
	bench   *study.Bench
	used    map[study.Role]study.Usage
	harness time.Duration
	at      time.Time // time of the last reading
	traffic float64   // cores that the proxies use for steady requests, which changes does not count
}

func newMeter(ctx context.Context, b *study.Bench) (*meter, error) {
	m := &meter{bench: b, harness: ownCPU()}
	if b.Subject.Usage == nil {
		b.Note("CPU and memory of %s are not measured: pass --metrics URL, or --local for a local Kubernetes.",
			b.Subject.Name)
	}
	_, _, err := m.read(ctx)
	return m, err
}

// read returns what each role has used since the last call, and the time since then. It omits a role whose processes
// changed, because the usage of the old processes is lost.
func (m *meter) read(ctx context.Context) (map[study.Role]study.Usage, time.Duration, error) {
	now := time.Now()
	elapsed := now.Sub(m.at)
	m.at = now
	if m.bench.Subject.Usage == nil {
		return nil, elapsed, nil
	}
	used, err := m.bench.Subject.Usage(ctx)
	if err != nil {
		return nil, elapsed, err
	}
	since := map[study.Role]study.Usage{}
	for role, u := range used {
		if before, known := m.used[role]; known && before.Replicas == u.Replicas && u.CPU >= before.CPU {
			since[role] = study.Usage{CPU: u.CPU - before.CPU, Memory: u.Memory, Anonymous: u.Anonymous,
				Replicas: u.Replicas}
		}
	}
	m.used = used
	return since, elapsed, nil
}

// trafficTime is how long excludeTraffic measures.
const trafficTime = 3 * time.Second

// excludeTraffic measures what the steady requests of a step cost the proxies. Otherwise a subject with slow changes
// would also be charged for more requests.
func (m *meter) excludeTraffic(ctx context.Context) error {
	if _, measured := m.used[study.Proxy]; !measured {
		return nil
	}
	sleep(ctx, trafficTime)
	since, elapsed, err := m.read(ctx)
	m.traffic, m.harness = since[study.Proxy].CPU.Seconds()/elapsed.Seconds(), ownCPU()
	return err
}

// changes records the average cost of each of the n changes since the last reading.
func (m *meter) changes(ctx context.Context, n int, size map[string]int) error {
	since, elapsed, err := m.read(ctx)
	if err != nil {
		return err
	}
	if u, measured := since[study.ControlPlane]; measured {
		m.bench.Record("cpu-per-change", size, u.CPU.Seconds()/float64(n))
		recordControlPlaneMemory(m.bench, size, u)
	}
	if u, measured := since[study.Proxy]; measured {
		cpu := max(0, u.CPU.Seconds()-m.traffic*elapsed.Seconds())
		m.bench.Record("proxy-cpu-per-change", size, cpu/float64(n)/float64(u.Replicas))
	}
	own := ownCPU()
	m.bench.Record("harness-cpu", size, (own-m.harness).Seconds()/float64(n))
	m.harness = own
	return nil
}

// load records the average CPU usage of the control plane since the last reading, and its memory.
func (m *meter) load(ctx context.Context, size map[string]int) error {
	since, elapsed, err := m.read(ctx)
	if u, measured := since[study.ControlPlane]; measured {
		m.bench.Record("cpu", size, u.CPU.Seconds()/elapsed.Seconds())
		recordControlPlaneMemory(m.bench, size, u)
	}
	return err
}

// recordControlPlaneMemory records the resident memory, and its anonymous part if that is known.
func recordControlPlaneMemory(b *study.Bench, size map[string]int, u study.Usage) {
	b.Record("memory", size, float64(u.Memory))
	if u.Anonymous > 0 {
		b.Record("anonymous-memory", size, float64(u.Anonymous))
	}
}

// ownCPU returns the CPU time that this process has used.
func ownCPU() time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		panic(err) // impossible with these arguments
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
