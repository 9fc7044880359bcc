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
	"time"

	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

// The ports of a replica. The admin port is on its loopback, as it has no authentication.
const (
	raftPort, xdsPort, certificatesPort = 7000, 18000, 18001
	adminAddress                        = "127.0.0.1:9901"
)

// The names of the member clusters: the one with the Gateway and the faults, and the one that nothing may disturb.
const clusterName, quietName = "home", "quiet"

// replica is a `fleetgate serve` with its own host and disk: a replica of the group, or the edge replica.
type replica struct {
	*machine.Process
	name  string
	votes bool
	disk  *machine.Disk
	dir   string // of its settings and certificates, which are not on the disk
	keys  keys
	admin *http.Client
}

// keys is a directory with two authorities and a seal key.
type keys struct {
	*pki.Authorities
	dir string
}

func newKeys(dir string) (k keys, err error) {
	k.dir = dir
	if k.Authorities, err = pki.NewAuthorities(dir); err != nil {
		return k, err
	}
	return k, seal.Create(k.sealFile())
}

func (k keys) sealFile() string { return filepath.Join(k.dir, "seal.key") }

func (r *rig) newReplica(name string, k keys) (*replica, error) {
	host, err := r.newHost()
	if err != nil {
		return nil, err
	}
	p := &replica{name: name, dir: filepath.Join(r.dir, name), keys: k, admin: &http.Client{Timeout: r.limits.request,
		Transport: &http.Transport{DialContext: host.Dial}}}
	p.Process = &machine.Process{Host: host, Args: []string{r.program, "serve", "--config", p.config()},
		Log: filepath.Join(r.dir, name+".log"), Watched: true}
	if p.disk, err = r.machine.NewDisk(); err != nil {
		return nil, err
	}
	r.onClose(func() {
		p.Kill()
		p.admin.CloseIdleConnections()
		_ = p.disk.Close()
	})
	return p, p.issueCertificates()
}

func (p *replica) issueCertificates() error {
	return p.keys.IssueReplica(p.dir, p.name, p.Host.IP.String())
}

func (p *replica) config() string { return filepath.Join(p.dir, "serve.yaml") }

func (p *replica) dataDir() string { return filepath.Join(p.disk.Dir, "data") }

// file returns the path by which this process reaches a file in the data directory.
func (p *replica) file(name string) string { return p.disk.Path("data", name) }

// configure writes the settings that all replicas have, and further ones.
func (p *replica) configure(controller string, settings map[string]any) error {
	own := func(name string) string { return filepath.Join(p.dir, name) }
	for name, value := range map[string]string{
		"data-dir": p.dataDir(), "pod": p.name, "advertise": p.Host.At(raftPort), "log-format": "text",
		"peer-cert": own("peer.crt"), "peer-key": own("peer.key"), "peer-ca": p.keys.Peers.CertFile(),
		"proxy-cert": own("xds.crt"), "proxy-key": own("xds.key"), "proxy-ca": p.keys.Proxies.CertFile(),
		"proxy-ca-key": filepath.Join(p.keys.dir, "proxies-ca.key"), "seal-key-file": p.keys.sealFile(),
		"controller-name": controller,
	} {
		settings[name] = value
	}
	text, err := yaml.Marshal(settings)
	return errors.Join(err, os.WriteFile(p.config(), text, 0o600))
}

// call sends a request to the admin port: a GET if it has no body, else a POST.
func (p *replica) call(ctx context.Context, path string, body, answer any) error {
	method, text := http.MethodGet, []byte(nil)
	if body != nil {
		method = http.MethodPost
		text, _ = json.Marshal(body) // the types of package api can be encoded
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+adminAddress+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if err := exchange(p.admin, req, answer); err != nil {
		return fmt.Errorf("%s (%d exits): %w", p.name, p.Exits(), err)
	}
	return nil
}

func (p *replica) ready(ctx context.Context) error { return p.call(ctx, "/readyz", nil, nil) }

func (p *replica) view(ctx context.Context) (v api.View, err error) {
	err = p.call(ctx, "/v1/view?omitlive=true", nil, &v)
	return v, err
}

// clock returns the time on the replica's clock.
func (p *replica) clock() (time.Time, error) {
	resp, err := p.admin.Get("http://" + adminAddress + "/livez")
	if err != nil {
		return time.Time{}, err
	}
	_ = resp.Body.Close()
	return http.ParseTime(resp.Header.Get("Date"))
}
