// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

// These are the ports of a replica. The admin port listens only on loopback, because it has no authentication.
const (
	raftPort, xdsPort, certificatesPort = 7000, 18000, 18001
	adminAddress                        = "127.0.0.1:9901"
)

// These are the names of the headless Services, as the manifests have them.
const groupService, edgeService = "fleetgate.fleetgate-system.svc", "fleetgate-edge.fleetgate-system.svc"

// There are two member clusters. The home cluster has the Gateway and suffers the faults. The quiet cluster must stay
// unaffected.
const clusterName, quietClusterName = "home", "quiet"

// replica is a `fleetgate serve` with its own host and disk: a replica of the group, or an edge replica.
type replica struct {
	*machine.Process
	name        string
	dnsName     string // by which its peers know it
	isVoter     bool
	disk        *machine.Disk
	dir         string // holds the configuration and certificates, outside of the replica's disk
	keys        keyDir
	adminClient *http.Client
}

// keyDir is a directory that holds two certificate authorities and a seal key.
type keyDir struct {
	*pki.Authorities
	dir string
}

func newKeys(dir string) (k keyDir, err error) {
	k.dir = dir
	if k.Authorities, err = pki.NewAuthorities(dir); err != nil {
		return k, err
	}
	return k, seal.Create(k.sealFile())
}

func (k keyDir) sealFile() string { return filepath.Join(k.dir, "seal.key") }

func (r *rig) newReplica(name, service string, k keyDir) (*replica, error) {
	host, err := r.newHost()
	if err != nil {
		return nil, err
	}
	r.names.Set(name+"."+service, host.IP)
	p := &replica{name: name, dnsName: name + "." + service, dir: filepath.Join(r.dir, name), keys: k,
		adminClient: &http.Client{Timeout: r.limits.request,
			Transport: &http.Transport{DialContext: host.Dial}}}
	p.Process = &machine.Process{Host: host, Args: []string{r.program, "serve", "--config", p.configPath()},
		Log: filepath.Join(r.dir, name+".log"), InterceptSyncs: true}
	if p.disk, err = r.machine.NewDisk(); err != nil {
		return nil, err
	}
	r.onClose(func() {
		p.Kill()
		p.adminClient.CloseIdleConnections()
		_ = p.disk.Close()
	})
	return p, p.issueCertificates()
}

func (p *replica) issueCertificates() error {
	return p.keys.IssueReplica(p.dir, p.name, p.dnsName)
}

func (p *replica) raftAddress() string { return fmt.Sprint(p.dnsName, ":", raftPort) }

func (p *replica) configPath() string { return filepath.Join(p.dir, "serve.yaml") }

func (p *replica) dataDir() string { return filepath.Join(p.disk.Dir, "data") }

// dataPath returns the path at which the test process can access a file in the replica's data directory.
func (p *replica) dataPath(name string) string { return p.disk.Path("data", name) }

// writeConfig writes the replica's configuration file, with the given settings and the settings common to all replicas.
func (p *replica) writeConfig(controller string, settings map[string]any) error {
	own := func(name string) string { return filepath.Join(p.dir, name) }
	for name, value := range map[string]string{
		"data-dir": p.dataDir(), "pod": p.name, "advertise": p.raftAddress(), "log-format": "text",
		"peer-cert": own("peer.crt"), "peer-key": own("peer.key"), "peer-ca": p.keys.Peers.CertFile(),
		"proxy-cert": own("xds.crt"), "proxy-key": own("xds.key"), "proxy-ca": p.keys.Proxies.CertFile(),
		"proxy-ca-key": filepath.Join(p.keys.dir, "proxies-ca.key"), "seal-key-file": p.keys.sealFile(),
		"controller-name": controller,
	} {
		settings[name] = value
	}
	text, err := yaml.Marshal(settings)
	return errors.Join(err, os.WriteFile(p.configPath(), text, 0o600))
}

// callAdmin sends a request to the admin port. It uses GET if body is nil, and POST otherwise.
func (p *replica) callAdmin(ctx context.Context, path string, body, answer any) error {
	method, text := http.MethodGet, []byte(nil)
	if body != nil {
		method = http.MethodPost
		text, _ = json.Marshal(body) // Encoding the types of package api cannot fail.
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+adminAddress+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if err := doJSON(p.adminClient, req, answer); err != nil {
		return fmt.Errorf("%s (%d exits): %w", p.name, p.Exits(), err)
	}
	return nil
}

func (p *replica) checkReady(ctx context.Context) error { return p.callAdmin(ctx, "/readyz", nil, nil) }

func (p *replica) getView(ctx context.Context) (v api.View, err error) {
	err = p.callAdmin(ctx, "/v1/view?omitlive=true", nil, &v)
	return v, err
}
