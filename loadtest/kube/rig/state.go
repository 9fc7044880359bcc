// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/kube/kubelet"
)

// MaxClusters is the number of clusters for which the address plan has room.
const MaxClusters = 40

// Cluster is one Kubernetes cluster of a rig. All addresses belong to the rig's network and are unique in it, so pods
// of one cluster can reach those of another.
type Cluster struct {
	Name string `json:"name"`
	// Server is the URL of the API server on the machine's loopback, and on the loopback inside the rig's network.
	Server string `json:"server"`
	// Kubeconfig is for Server, as system:masters. It works outside and inside the rig's network.
	Kubeconfig string `json:"kubeconfig"`
	// NodeKubeconfig is for the API server at NodeIP, without the forwarder. It works only inside the rig's network.
	NodeKubeconfig string `json:"nodeKubeconfig"`
	// Dir contains the cluster's keys, data and logs.
	Dir              string       `json:"dir"`
	NodeName         string       `json:"nodeName"`
	NodeIP           netip.Addr   `json:"nodeIP"`
	PodCIDR          netip.Prefix `json:"podCIDR"`
	ServiceCIDR      netip.Prefix `json:"serviceCIDR"`
	LoadBalancerCIDR netip.Prefix `json:"loadBalancerCIDR"`
	// DNS is the address of the cluster's DNS server, within ServiceCIDR.
	DNS netip.Addr `json:"dns"`
	// BareMetal and DualStack are copied from Options.
	BareMetal bool `json:"bareMetal,omitempty"`
	DualStack bool `json:"dualStack,omitempty"`
}

// State is the content of the file state.json in a rig's directory. The supervisor reads it, and so does every process
// that attaches to the rig.
type State struct {
	Dir      string    `json:"dir"`
	Channel  string    `json:"channel"`
	Binaries string    `json:"binaries"`
	CRDs     []string  `json:"crds"`
	Audit    bool      `json:"audit"`
	Clusters []Cluster `json:"clusters"`
	// Images maps the images of pods to programs on this machine.
	Images kubelet.Images `json:"images"`
	// Kubeconfig has a context for each cluster, with the cluster's name.
	Kubeconfig string `json:"kubeconfig"`
	// Init is the first process of the rig. When it ends, the whole rig ends.
	Init Process `json:"init"`
}

// Environment returns this process's environment, with the clusters' kubectl and kubeconfig.
func (s State) Environment() []string {
	return append(os.Environ(), "KUBECONFIG="+s.Kubeconfig, "PATH="+s.Binaries+":"+os.Getenv("PATH"))
}

// Process identifies a process beyond its end: its process id may be reused, but not with the same start time.
type Process struct {
	PID int `json:"pid"`
	// Started is field 22 of /proc/PID/stat: the start time, in clock ticks since boot.
	Started string `json:"started"`
}

// plan returns cluster number i, from 1, with its names and addresses: a /16 each for pods, Services and load
// balancers, and a port of the loopback.
func plan(dir string, i int, port string) Cluster {
	name := "c" + strconv.Itoa(i)
	at := filepath.Join(dir, name)
	octet := byte(i)
	service := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 100 + octet, 0, 0}), 16)
	return Cluster{
		Name: name, Dir: at,
		Server:         "https://127.0.0.1:" + port,
		Kubeconfig:     filepath.Join(at, "kubeconfig"),
		NodeKubeconfig: filepath.Join(at, "node.kubeconfig"),
		NodeName:       name + "-node", NodeIP: netip.AddrFrom4([4]byte{10, 10, 0, octet}),
		PodCIDR:          netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 50 + octet, 0, 0}), 16),
		ServiceCIDR:      service,
		LoadBalancerCIDR: netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 150 + octet, 0, 0}), 16),
		DNS:              netip.AddrFrom4([4]byte{10, 100 + octet, 0, 10}),
	}
}

func statePath(dir string) string { return filepath.Join(dir, "state.json") }

// Save writes the state atomically, so that a reader never sees half of it.
func (s State) Save() error {
	data, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return fmt.Errorf("write the rig's state: %w", err)
	}
	temporary := statePath(s.Dir) + ".new"
	if err := os.WriteFile(temporary, data, 0o600); err != nil {
		return fmt.Errorf("write the rig's state: %w", err)
	}
	return os.Rename(temporary, statePath(s.Dir))
}

// ErrNotRunning means that no rig runs in the directory.
var ErrNotRunning = errors.New("no cluster is up here")

// Load reads the state of the rig in dir. It returns ErrNotRunning if there is none.
func Load(dir string) (State, error) {
	data, err := os.ReadFile(statePath(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return State{}, fmt.Errorf("%s: %w (start some with `up`)", dir, ErrNotRunning)
	}
	if err != nil {
		return State{}, fmt.Errorf("read the rig's state: %w", err)
	}
	var s State
	if err := json.Unmarshal(data, &s); err != nil {
		return State{}, fmt.Errorf("read the rig's state %s: %w (remove the directory)", statePath(dir), err)
	}
	return s, nil
}

// stat returns the fields of /proc/PID/stat from the third on. The second field is the command in parentheses, and may
// itself contain spaces and parentheses.
func stat(pid int) ([]string, error) {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return nil, err
	}
	fields := strings.Fields(string(data)[strings.LastIndex(string(data), ")")+1:])
	if len(fields) < 20 {
		return nil, fmt.Errorf("/proc/%d/stat has only %d fields", pid, len(fields))
	}
	return fields, nil
}

// identify returns the process that has the given process id now.
func identify(pid int) (Process, error) {
	fields, err := stat(pid)
	if err != nil {
		return Process{}, fmt.Errorf("identify process %d: %w", pid, err)
	}
	return Process{PID: pid, Started: fields[19]}, nil
}

// alive reports whether the process still runs. A zombie does not.
func (p Process) alive() bool {
	fields, err := stat(p.PID)
	return err == nil && fields[0] != "Z" && fields[19] == p.Started
}
