package dev

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/crashlog"
	"github.com/fleetgate/fleetgate/cmd/supervisor"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// fleet holds the Envoys of one Gateway.
type fleet struct {
	name      string
	proxies   []string
	running   []*supervisor.Process
	agents    []func() // each stops the agent of an Envoy
	ports     []int32
	announced bool   // the group knows which proxies count
	blocked   string // why its Envoys do not run
}

// fleets runs a fleet for every Gateway in the group's view.
type fleets struct {
	dir        string // <state>/proxy
	envoy      string
	size       int
	several    bool   // there are several member clusters, whose Gateways may have the same names
	re2Program int    // 0 = the default limit
	listen     string // address that listeners bind
	xds        []string
	certs      *pki.Authorities
	sup        *supervisor.Supervisor
	say        func(string, ...any)
	setProxies func(ctx context.Context, f store.Fleet) error
	running    map[string]*fleet
}

// follow reconciles the running fleets with the view.
func (f *fleets) follow(ctx context.Context, v api.View) {
	seen := map[string]bool{}
	for _, g := range v.Gateways {
		name := record.FleetName(g.Cluster, g.Namespace, g.Name)
		seen[name] = true
		one := f.running[name]
		if one == nil {
			one = &fleet{name: name, proxies: proxyNames(g.Name, f.size)}
			f.running[name] = one
		}
		if len(one.running) == 0 {
			f.start(ctx, one, g)
		}
		f.announce(ctx, one, v.Leader)
	}
	// A view without a leader, or from a replica that has just started, may lack existing Gateways: unknown is not
	// absent.
	if v.Leader == "" || !allSynced(v) {
		return
	}
	for name, one := range f.running {
		if !seen[name] {
			f.stop(ctx, one)
		}
	}
}

func allSynced(v api.View) bool {
	for _, c := range v.Clusters {
		if !c.Synced || c.Incomplete {
			return false
		}
	}
	return len(v.Clusters) > 0
}

func proxyNames(gateway string, n int) []string {
	var out []string
	for i := range n {
		out = append(out, fmt.Sprintf("%s-%d", gateway, i+1))
	}
	return out
}

// announce tells the group which proxies count, even before they have connected. This way, a fleet is not reported as
// programmed if one of its proxies cannot start.
func (f *fleets) announce(ctx context.Context, one *fleet, leader string) {
	if one.announced || leader == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	one.announced = f.setProxies(ctx, store.Fleet{Name: one.name, Proxies: one.proxies}) == nil
}

// start starts the Envoys of a Gateway, if all of its ports are available.
func (f *fleets) start(ctx context.Context, one *fleet, g api.Gateway) {
	ports := listenerPorts(g)
	if why := f.unavailable(one, ports); why != "" {
		if one.blocked != why {
			f.say("Gateway %s/%s has no proxies: %s", g.Namespace, g.Name, why)
		}
		one.blocked = why
		return
	}
	one.blocked, one.ports = "", ports
	var ready []*supervisor.Process
	for _, proxy := range one.proxies {
		id := xds.Identity{Cluster: g.Cluster, Namespace: g.Namespace, Gateway: g.Name, Proxy: proxy}
		p, err := f.prepare(ctx, one, id)
		if err != nil {
			one.stopAgents()
			f.say("proxy %s: %v", proxy, err)
			return
		}
		f.tellOfExits(p)
		ready = append(ready, p)
	}
	for _, p := range ready {
		f.sup.Keep(ctx, p)
	}
	one.running = ready
}

// tellOfExits shows the error of an Envoy that keeps exiting. Other Gateways may work, so dev keeps running.
func (f *fleets) tellOfExits(p *supervisor.Process) {
	record, count := p.Exited, atLastAttempt(filepath.Join(p.Dir, p.Stderr), func(why string) {
		for line := range strings.SplitSeq("proxy "+p.Name+" keeps exiting "+why, "\n") {
			f.say("%s", line)
		}
	})
	p.Exited = func(reason error, lived time.Duration) {
		record(reason, lived)
		count(reason, lived)
	}
}

// problems returns a line for each fleet whose Envoys cannot start. The Gateway's status may be from an earlier run.
func (f *fleets) problems() (lines []string) {
	for name, one := range f.running {
		if one.blocked != "" {
			lines = append(lines, "! Gateway "+name+" has no proxies: "+one.blocked)
		}
	}
	slices.Sort(lines)
	return lines
}

func listenerPorts(g api.Gateway) []int32 {
	var out []int32
	for _, l := range g.Listeners {
		if !slices.Contains(out, l.Port) {
			out = append(out, l.Port)
		}
	}
	slices.Sort(out)
	return out
}

// unavailable returns why a port is not available, "" if all are.
func (f *fleets) unavailable(one *fleet, ports []int32) string {
	for _, port := range ports {
		for _, other := range f.running {
			if other != one && len(other.running) > 0 && slices.Contains(other.ports, port) {
				return fmt.Sprintf("port %d is used by the Gateway of fleet %s; give one of the two another port", port,
					other.name)
			}
		}
		if err := probe(net.JoinHostPort(f.listen, fmt.Sprint(port))); err != nil {
			return fmt.Sprintf("%v; stop it, or change the listener's port", err)
		}
	}
	return ""
}

// prepare writes the files of an Envoy into its own directory, which is also its working directory. That allows a
// short, relative path for its admin socket. It starts the Envoy's agent.
func (f *fleets) prepare(ctx context.Context, one *fleet, id xds.Identity) (*supervisor.Process, error) {
	dir := filepath.Join(f.dir, shortened(strings.Join([]string{id.Cluster, id.Namespace, id.Proxy}, "."), 255))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating its directory: %w", err)
	}
	if err := f.certs.IssueProxy(dir, id.URI()); err != nil {
		return nil, err
	}
	c := xds.BootstrapConfig{
		ProxyID: id.Proxy, FleetCluster: id.Fleet(), XDSAddresses: f.xds, AdminPath: adminSocket,
		CertFile: "proxy.crt", KeyFile: "proxy.key", CAFile: f.certs.Proxies.CertFile(), ServerName: pki.ServerName,
		RE2Program: f.re2Program, SameKernel: true,
	}
	env, stop, err := startAgent(ctx, dir, &c)
	if err != nil {
		return nil, err
	}
	one.agents = append(one.agents, stop)
	_ = os.Remove(filepath.Join(dir, adminSocket))
	name := id.Namespace + "/" + id.Proxy
	if f.several {
		name = id.Cluster + "/" + name
	}
	p := &supervisor.Process{
		Name: name, Path: f.envoy, Dir: dir, Stdout: "access.log", Stderr: "envoy.log",
		Env: append(os.Environ(), env...),
		Args: append([]string{"-c", crashlog.BootstrapFile, "--disable-hot-restart", "--concurrency", "2",
			"--log-level", "warning"}, podFlags(f.envoy)...),
	}
	return p, new(crashlog.Log).Supervise(p, c, func(err error) { f.say("proxy %s: %v", name, err) })
}

// podFlags returns the flags with which an Envoy drains and logs as in a pod. By default it would keep each replaced
// listener for ten minutes. A script gets none: it may add its own, and Envoy refuses a flag that is given twice.
func podFlags(envoy string) []string {
	if file, err := os.Open(envoy); err == nil {
		start := make([]byte, 2)
		_, _ = file.Read(start) // starting it reports what is wrong with the file
		if _ = file.Close(); string(start) == "#!" {
			return nil
		}
	}
	return []string{"--component-log-level", "misc:error", "--drain-time-s", "30", "--drain-strategy", "immediate"}
}

// adminSocket is the socket of an Envoy's admin interface, in its directory: curl --unix-socket <dir>/admin.sock
// http://envoy/stats
const adminSocket = "admin.sock"

func (f *fleets) stop(ctx context.Context, one *fleet) {
	f.say("Gateway of fleet %s is gone: stopping its proxies", one.name)
	for _, p := range one.running {
		f.sup.Stop(p)
	}
	one.stopAgents()
	delete(f.running, one.name)
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if err := f.setProxies(ctx, store.Fleet{Name: one.name}); err != nil {
		f.say("fleet %s: %v", one.name, err)
	}
}
