// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

// gatewayClass is the manifest of the class that the suite uses, with the addresses that its Gateways may request.
const gatewayClass = `apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: conformance, namespace: default}
spec: {allowed: {addresses: [%s]}, minReadySeconds: 0, drain: {delay: 5s}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: %s}
spec:
  controllerName: fleetgate.io/gatewayclass-controller
  parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: conformance, namespace: default}
`

// prepareInference provides the picker and the CRD that the Inference Extension's suite needs.
func prepareInference(ctx context.Context, r *rig.Rig, progress io.Writer) error {
	if err := build.SuitePicker(ctx); err != nil {
		return err
	}
	return install.InferencePoolCRD(ctx, r, progress)
}

// prepare installs Fleetgate in the first cluster, makes the others its member clusters, and creates the suite's
// GatewayClass in each.
func (s suiteRun) prepare(ctx context.Context, r *rig.Rig, progress io.Writer) error {
	class := filepath.Join(s.out, "gatewayclass.yaml")
	var allowed []string
	for _, c := range r.State().Clusters {
		allowed = append(allowed, c.LoadBalancerCIDR.String())
	}
	if err := os.WriteFile(class, fmt.Appendf(nil, gatewayClass, strings.Join(allowed, ", "), s.class),
		0o644); err != nil {
		return fmt.Errorf("write the GatewayClass: %w", err)
	}
	if s.install != "none" {
		if err := install.Fleetgate(ctx, r, s.install, progress); err != nil {
			return err
		}
	}
	for _, c := range r.State().Clusters {
		k := install.Kubectl{Rig: r, Cluster: c, Progress: progress}
		for _, step := range [][]string{{"apply", "--server-side", "-f", class},
			{"wait", "--for=condition=Accepted", "gatewayclass/" + s.class, "--timeout=4m"}} {
			if err := k.Do(ctx, step...); err != nil {
				return err
			}
		}
	}
	return nil
}
