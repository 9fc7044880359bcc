// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"fmt"
	"os"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// TestMeasureProof times proofs in a cluster that changes nothing but a Secret between them.
func TestMeasureProof(t *testing.T) {
	if os.Getenv("FLEETGATE_MEASURE") == "" {
		t.Skip("takes minutes: set FLEETGATE_MEASURE=1; TestOneAPIServer has a small form")
	}
	s := apiserver.Start(t)
	s.InstallCRDs()
	timeProofs(t, s, 100, 10_000)
}

// timeProofs leaves its routes behind.
func timeProofs(t *testing.T, s *apiserver.Server, sizes ...int) {
	src, v := follow(t, s.Config(apiserver.AdminToken))
	urgent, made := make(chan struct{}), 0
	close(urgent)
	for _, routes := range sizes {
		var creating errgroup.Group
		creating.SetLimit(8)
		for ; made < routes; made++ {
			body := route(fmt.Sprint("r", made), "a.example.com")
			creating.Go(func() error {
				return s.Do("POST", apiserver.GatewayPath("default", "httproutes"), "application/json", body, nil)
			})
		}
		if err := creating.Wait(); err != nil {
			t.Fatal(err)
		}
		v.Synced()
		catchUp(s, src)
		for name, hurry := range map[string]chan struct{}{"a change waits": urgent, "none waits": nil} {
			var took []time.Duration
			for range 5 {
				other := fmt.Sprint("s", time.Now().UnixNano())
				s.Apply(secretPath(other), secret(other))
				began := time.Now()
				if err := src.CatchUp(t.Context(), hurry); err != nil {
					t.Fatal(err)
				}
				took = append(took, time.Since(began).Round(time.Millisecond))
			}
			t.Logf("%d routes, %s: %v", routes, name, took)
		}
	}
}
