// SPDX-License-Identifier: Apache-2.0

// Package rig starts, finds and ends local Kubernetes clusters. It is the API for commands and tests; the clusters
// themselves run under a supervisor, a process of the program loadtest/kube.
//
// All clusters of one rig live in one network namespace, and in one PID namespace whose first process is tied to the
// supervisor. The machine's own network is therefore never touched (one limit of the machine is, see limits.go), and
// nothing is left over: if any of these processes is killed, the kernel ends every process of the rig, and then removes
// every address, route and firewall rule. Only a directory remains after a `kill -9`, and the next Up or Down removes
// it.
//
// There are two ways in from outside. First, a socket stays in the network namespace in which it was made, so the API
// servers' listeners on the machine's loopback are made before the namespaces and passed in. Second, the supervisor
// opens connections and starts programs inside on request. It passes the sockets out and takes the caller's terminal
// in, so that neither root nor nsenter is needed.
package rig

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/kubelet"
)

// Options configures Up.
type Options struct {
	// Dir is the directory of the rig's state. Up removes the remains of an earlier rig there.
	Dir string
	// Clusters is the number of clusters. They are named c1, c2, ...
	Clusters int
	// Channel is the channel of the Gateway API's CRDs: "standard", "experimental", or "none" for clusters without
	// them.
	Channel string
	// Audit makes each API server log the metadata of every change to audit.log in its directory.
	Audit bool
	// BareMetal leaves Services of type LoadBalancer without an address, until a controller that you install assigns
	// one from the cluster's LoadBalancerCIDR.
	BareMetal bool
	// DualStack lets Services have IPv6 addresses too. Only their IPv4 addresses are served.
	DualStack bool
	// Program is the compiled loadtest/kube, Binaries the directory of the Kubernetes programs, and CRDs the manifests
	// of the channel. Package build finds or builds them.
	Program, Binaries string
	CRDs              []string
	// Images maps the images of pods to programs on this machine. Package build makes those of this repository.
	Images kubelet.Images
	// Env is added to the environment of Kubernetes' components and of the rig's own processes, but not of containers.
	Env []string
	// Detach lets the rig outlive this process. Otherwise the rig ends with the process, however that ends.
	Detach bool
	// ManyEnvoys lets Up raise the machine's limit of inotify instances if it is low; see checkLimit.
	ManyEnvoys bool
	// Progress is called for every step. May be nil.
	Progress func(Event)
}

// Event is one step of starting up.
type Event struct {
	Cluster string        `json:"cluster,omitempty"`
	Text    string        `json:"text,omitempty"`
	After   time.Duration `json:"after"`
	// Error is the reason why the start failed.
	Error string `json:"error,omitempty"`
	// Ready marks the last event.
	Ready bool `json:"ready,omitempty"`
}

// Rig is a running set of clusters.
type Rig struct {
	state State
	// life is held open as long as the rig should live; nil when the rig is detached.
	life *os.File
	init *exec.Cmd
}

// State returns the rig's addresses and paths.
func (r *Rig) State() State { return r.state }

// Cluster returns cluster number i, from 0.
func (r *Rig) Cluster(i int) Cluster { return r.state.Clusters[i] }

// Find returns the cluster with the given name.
func (r *Rig) Find(name string) (Cluster, error) {
	for _, c := range r.state.Clusters {
		if c.Name == name {
			return c, nil
		}
	}
	return Cluster{}, fmt.Errorf("there is no cluster %q: the clusters are %s to %s", name, r.state.Clusters[0].Name,
		r.state.Clusters[len(r.state.Clusters)-1].Name)
}

// Attach returns the rig that runs in a directory, or ErrNotRunning if there is none or only the remains of one.
func Attach(dir string) (*Rig, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	s, err := Load(dir)
	if err != nil {
		return nil, err
	}
	if !s.Init.alive() {
		return nil, fmt.Errorf("%s: %w any more: it was killed (start some with `up`)", dir, ErrNotRunning)
	}
	return &Rig{state: s}, nil
}

// Up starts clusters and returns when they are ready: API server up, CRDs established, node Ready.
func Up(ctx context.Context, o Options) (*Rig, error) {
	if o.Clusters < 1 || o.Clusters > MaxClusters {
		return nil, fmt.Errorf("start %d clusters: want 1 to %d", o.Clusters, MaxClusters)
	}
	dir, err := prepare(o.Dir)
	if err != nil {
		return nil, err
	}
	if told := checkLimit(inotifyLimit, o.ManyEnvoys); told != "" && o.Progress != nil {
		o.Progress(Event{Text: told})
	}
	listeners, err := listenLoopback(o.Clusters)
	if err != nil {
		return nil, err
	}
	defer closeAll(listeners)
	state := State{
		Dir: dir, Channel: o.Channel, Binaries: o.Binaries, CRDs: o.CRDs, Audit: o.Audit, Images: o.Images,
		Kubeconfig: filepath.Join(dir, "kubeconfig"),
	}
	for i, l := range listeners {
		c := plan(dir, i+1, l.Name())
		c.BareMetal, c.DualStack = o.BareMetal, o.DualStack
		state.Clusters = append(state.Clusters, c)
	}
	if err := state.Save(); err != nil {
		return nil, err
	}
	r := &Rig{state: state}
	events, err := r.launch(o, listeners)
	if err != nil {
		return nil, err
	}
	defer func() { _ = events.Close() }()
	defer context.AfterFunc(ctx, func() { _ = events.Close() })()
	if err := await(events, o.Progress); err != nil {
		err = errors.Join(ctx.Err(), err)
		return nil, errors.Join(fmt.Errorf("start clusters (their logs are in %s): %w", dir, err), r.kill())
	}
	return r, nil
}

// prepare makes sure that dir is an empty directory, and fails if a rig runs in it.
func prepare(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	if s, err := Load(dir); err == nil && s.Init.alive() {
		return "", fmt.Errorf("%s: clusters are already up here (stop them with `down`, or choose another --dir)", dir)
	} else if err == nil {
		if err := os.RemoveAll(dir); err != nil {
			return "", fmt.Errorf("remove the remains of killed clusters: %w", err)
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf("create the clusters' directory: %w", err)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		return "", errors.Join(err, fmt.Errorf("%s is not empty, and contains no clusters (choose another --dir)", dir))
	}
	return dir, nil
}

// listenLoopback opens one port of the machine's loopback for each cluster. The name of each file is its port.
func listenLoopback(n int) (files []*os.File, err error) {
	defer func() {
		if err != nil {
			closeAll(files)
		}
	}()
	for range n {
		l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			return files, fmt.Errorf("open a port for an API server: %w", err)
		}
		f, err := l.File()
		port := l.Addr().(*net.TCPAddr).Port
		_ = l.Close()
		if err != nil {
			return files, fmt.Errorf("open a port for an API server: %w", err)
		}
		defer func() { _ = f.Close() }()
		fd, err := syscall.Dup(int(f.Fd()))
		if err != nil {
			return files, fmt.Errorf("open a port for an API server: %w", err)
		}
		syscall.CloseOnExec(fd)
		files = append(files, os.NewFile(uintptr(fd), strconv.Itoa(port)))
	}
	return files, nil
}

// InitCommand is the argument that makes the program run as the first process of a rig.
const InitCommand = "__init"

// File descriptors that the supervisor inherits. The clusters' listeners begin at FileListeners.
const (
	FileControl = 3 + iota
	FileLife
	FileEvents
	FileListeners
)

// launch starts the first process of the rig in its own namespaces, and returns the pipe on which it reports its steps.
func (r *Rig) launch(o Options, listeners []*os.File) (*os.File, error) {
	control, err := listenControl(r.state.Dir)
	if err != nil {
		return nil, err
	}
	defer func() { _ = control.Close() }()
	log, err := os.Create(filepath.Join(r.state.Dir, "supervisor.log"))
	if err != nil {
		return nil, fmt.Errorf("open the supervisor's log: %w", err)
	}
	defer func() { _ = log.Close() }()
	lifeRead, life, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = lifeRead.Close() }()
	events, eventsWrite, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, life.Close())
	}
	defer func() { _ = eventsWrite.Close() }()
	cmd := exec.Command(o.Program, InitCommand, r.state.Dir, strconv.FormatBool(o.Detach))
	cmd.Stdout, cmd.Stderr, cmd.Env = log, log, append(os.Environ(), o.Env...)
	cmd.ExtraFiles = append([]*os.File{control, lifeRead, eventsWrite}, listeners...)
	cmd.SysProcAttr = namespaces()
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("start the supervisor in namespaces of its own: %w (root, or a kernel "+
			"that allows user namespaces, is needed)", err), life.Close(), events.Close())
	}
	r.init, r.life = cmd, life
	if o.Detach {
		r.life = nil
		defer func() { _ = life.Close() }()
	}
	if r.state.Init, err = identify(cmd.Process.Pid); err == nil {
		err = r.state.Save()
	}
	if err != nil {
		return nil, errors.Join(err, r.kill(), events.Close())
	}
	return events, nil
}

// namespaces returns the attributes of a process with its own network, mount and PID namespaces. Users other than root
// need a user namespace to create them.
func namespaces() *syscall.SysProcAttr {
	a := &syscall.SysProcAttr{Setsid: true,
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID}
	if os.Geteuid() != 0 {
		a.Cloneflags |= syscall.CLONE_NEWUSER
		a.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Geteuid(), Size: 1}}
		a.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getegid(), Size: 1}}
	}
	return a
}

// await reads events until the rig is ready.
func await(events io.Reader, progress func(Event)) error {
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, MaxPacket)
	for lines.Scan() {
		var e Event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			return fmt.Errorf("read the supervisor's progress: %w", err)
		}
		if e.Error != "" {
			return errors.New(strings.TrimSpace(e.Cluster + " " + e.Error))
		}
		if progress != nil {
			progress(e)
		}
		if e.Ready {
			return nil
		}
	}
	return errors.Join(lines.Err(), errors.New("the supervisor ended early (see supervisor.log)"))
}

// Down kills everything in the rig and removes its directory.
func (r *Rig) Down() error {
	if err := r.kill(); err != nil {
		return err
	}
	if err := os.RemoveAll(r.state.Dir); err != nil {
		return fmt.Errorf("remove the clusters' directory: %w", err)
	}
	return nil
}

// kill kills the first process, and with it the whole rig, and waits until it has ended.
func (r *Rig) kill() error {
	if r.life != nil {
		defer func() { _ = r.life.Close() }()
	}
	if r.init != nil {
		err := r.init.Process.Kill()
		if errors.Is(err, os.ErrProcessDone) {
			err = nil
		}
		_ = r.init.Wait() // the exit status does not matter: the process ended by this signal, or before it
		return err
	}
	return r.state.Init.end()
}

// Wait waits until the rig has ended.
func (r *Rig) Wait() error {
	if r.init == nil {
		return errors.New("wait for clusters that another process started")
	}
	return r.init.Wait()
}

// end kills a process that is not a child of this one, and waits until it has ended. It uses a pidfd, which, unlike a
// process id, never refers to a later process.
func (p Process) end() error {
	fd, err := pidfdOpen(p.PID)
	if errors.Is(err, syscall.ESRCH) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("end process %d: %w", p.PID, err)
	}
	defer func() { _ = syscall.Close(fd) }()
	if !p.alive() {
		return nil
	}
	return killAndWait(fd)
}

// Remove ends the rig of a directory, or removes the remains of a killed one. It returns ErrNotRunning if there is
// neither.
func Remove(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	s, err := Load(dir)
	if err != nil {
		return err
	}
	return (&Rig{state: s}).Down()
}
