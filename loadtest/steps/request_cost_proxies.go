// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/fleetgate/fleetgate/loadtest/probe"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// loggingFleet is the manifest of an EnvoyFleet with the default text log, because Envoy Gateway logs by default. The
// parameters are the namespace and further fields.
const loggingFleet = `apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: measured, namespace: %s}
spec: {accessLog: {type: Text}, %s}`

// trustingClients is the field with which both products trust the study's clients as proxies.
const trustingClients = "clientIPDetection: {xForwardedFor: {trustedCIDRs: [10.0.0.0/8]}}"

// trustingPeer gives trustingClients to a Gateway of Envoy Gateway. The parameters are its namespace and name.
const trustingPeer = `apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: trusting, namespace: %s}
spec: {targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: %s}], ` + trustingClients + `}`

// enableLog applies loggingFleet to the Gateway of a local Fleetgate until undo is called. For a local peer, undo
// reverts trustClients.
func enableLog(ctx context.Context, b *study.Bench) (undo func() error, err error) {
	gateway, k := b.Subject.Load.Target.Gateway, kubectl(b)
	if !runsFleetgate(b) {
		return func() error {
			_, err := k.Ask(context.WithoutCancel(ctx), "-n", gateway.Namespace, "delete", "--ignore-not-found",
				"clienttrafficpolicy/trusting")
			return err
		}, nil
	}
	was, err := k.Ask(ctx, "-n", gateway.Namespace, "get", "gateway", gateway.Name, "-o",
		"jsonpath={.spec.infrastructure}")
	if err != nil || was != "" {
		return nil, errors.Join(err, fmt.Errorf("the Gateway %s must be one without spec.infrastructure", gateway))
	}
	set := func(ctx context.Context, infrastructure string) error {
		_, err := k.Ask(ctx, "-n", gateway.Namespace, "patch", "gateway", gateway.Name, "--type=merge", "-p",
			`{"spec": {"infrastructure": `+infrastructure+`}}`)
		return err
	}
	if err := k.Apply(ctx, fmt.Sprintf(loggingFleet, gateway.Namespace, "")); err != nil {
		return nil, err
	}
	return func() error { return set(context.WithoutCancel(ctx), "null") },
		set(ctx, `{"parametersRef": {"group": "fleetgate.io", "kind": "EnvoyFleet", "name": "measured"}}`)
}

// trustClients makes the Gateway of a local subject trust the study's clients as proxies.
func trustClients(ctx context.Context, b *study.Bench) error {
	gateway := b.Subject.Load.Target.Gateway
	if runsFleetgate(b) {
		return kubectl(b).Apply(ctx, fmt.Sprintf(loggingFleet, gateway.Namespace, trustingClients))
	}
	return kubectl(b).Apply(ctx, fmt.Sprintf(trustingPeer, gateway.Namespace, gateway.Name))
}

// measureBehindProxies measures requests with X-Forwarded-For on the local subjects. It changes their Gateways, so it
// must run last.
func (s *requestCost) measureBehindProxies(ctx context.Context, subjects [][]policyRoute,
	progress func(float64)) error {
	var trusting [][]policyRoute
	for _, routes := range subjects {
		b := routes[0].bench
		if b.Subject.Local == nil {
			continue
		}
		forwarded, err := createForwardedRoutes(ctx, b, routes[0].client.host)
		if err != nil {
			return fmt.Errorf("%s of %s: %w", result.BehindProxies.Title, b.Subject.Name, err)
		}
		defer closeClients(forwarded)
		trusting = append(trusting, forwarded)
	}
	_, err := s.measureRounds(ctx, trusting, progress)
	return err
}

// createForwardedRoutes returns clients that send X-Forwarded-For, to a host without a policy and to a new one with an
// address list. It first waits until that list accepts requests because of that header.
func createForwardedRoutes(ctx context.Context, b *study.Bench, plain string) ([]policyRoute, error) {
	guards, errGuards := b.Subject.Load.NewGuards(ctx, !runsFleetgate(b))
	address, err := singleProxyAddress(ctx, b, b.Subject.Load.Target.Port)
	open, errOpen := singleProxyAddress(ctx, b, plainPort)
	if err := errors.Join(errGuards, err, errOpen, trustClients(ctx, b)); err != nil {
		return nil, err
	}
	route := b.Subject.Load.NewRoute()
	if err := errors.Join(guards.SetAdmitted(ctx, route, false), b.Subject.Load.Create(ctx, route)); err != nil {
		return nil, err
	}
	form := bareGET
	form.header = http.Header{"X-Forwarded-For": {"192.0.2.7"}} // The allow list has only 192.0.2.0/24.
	stranger, proxy := probe.New(address, b.Subject.Dial), probe.New(address, b.Subject.Dial)
	proxy.Header = form.header
	defer stranger.Close()
	defer proxy.Close()
	if _, err = awaitStatus(ctx, stranger, route, stepTimeout, isRefused); err == nil {
		_, err = awaitStatus(ctx, proxy, route, stepTimeout, func(code int) bool {
			proxy.Close() // Only a new connection gets the new listener.
			return isAdmitted(code)
		})
	}
	listed := slices.IndexFunc(result.Policies, func(p result.Policy) bool { return p.Name == addressesBehindProxies })
	return []policyRoute{{b, result.BehindProxies, newSender(b, open, plain, form, nil)},
		{b, result.Policies[listed], newSender(b, address, route.Host, form, nil)}}, err
}
