// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// vault is a route that names its AccessPolicy, as the manual recommends for upgrades.
const (
	vaultRoute = `{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: vault}, spec: {
  parentRefs: [{name: nginx-gateway}], hostnames: [vault.example],
  rules: [{backendRefs: [{name: nginx-service, port: 8080}],
    filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: vault}}]}]}}`
	vaultPolicy = `{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {name: vault},
  spec: {addresses: {allow: [192.0.2.0/24]}}}`
)

func (u *upgrade) appliesEverywhere(manifest string) {
	file := filepath.Join(u.dir, "vault.yaml")
	u.must(os.WriteFile(file, []byte(manifest), 0o644))
	for _, y := range u.yards {
		y.kubectl("apply", "-f", file)
	}
}

func (u *upgrade) vaultAnswers(status int) {
	for _, y := range u.yards {
		y.eventually("the vault", y.address, "vault.example", func(r *http.Response, _ string, err error) bool {
			return err == nil && r.StatusCode == status
		})
	}
}

// opensVault shows that only the policy kept the requests out.
func (u *upgrade) opensVault() {
	u.appliesEverywhere(strings.Replace(vaultPolicy, "addresses: {allow: [192.0.2.0/24]}", "public: true", 1))
	for _, y := range u.yards {
		y.eventually("the open vault", y.address, "vault.example", isWelcome)
	}
}

// triesVault sends requests to the protected route of each cluster until end is called. None may get through, whichever
// release the replicas, the edge replicas and the Envoys have.
func (u *upgrade) triesVault() (end func()) {
	u.appliesEverywhere(vaultRoute)
	u.vaultAnswers(http.StatusInternalServerError)
	ctx, stop := context.WithCancel(u.Context())
	var running sync.WaitGroup
	for _, y := range u.yards {
		running.Go(func() {
			for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
				if isWelcome(y.curl(ctx, y.address, "vault.example")) {
					u.Errorf("a request got into the vault of %s", y.c.Name)
					return
				}
			}
		})
	}
	return func() { stop(); running.Wait() }
}
