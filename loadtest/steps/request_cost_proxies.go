// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/fleetgate/fleetgate/loadtest/probe"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// trustedCIDRsFleet is the manifest of an EnvoyFleet that trusts the study's clients as proxies. The %s is the
// namespace.
const trustedCIDRsFleet = `apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: trusting, namespace: %s}
spec: {clientIPDetection: {xForwardedFor: {trustedCIDRs: [10.0.0.0/8]}}}`

// measureBehindProxies measures result.BehindProxies on the local subjects that run Fleetgate. It changes their
// Gateways, so it must run last.
func (s *requestCost) measureBehindProxies(ctx context.Context, subjects [][]policyRoute,
	progress func(float64)) (err error) {
	var trusting [][]policyRoute
	for _, routes := range subjects {
		b := routes[0].bench
		if !runsFleetgate(b) || b.Subject.Local == nil {
			continue
		}
		undo, failed := trustClients(ctx, b)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, undo()) }()
		client, failed := newForwardedClient(ctx, b)
		if failed != nil {
			return fmt.Errorf("%s of %s: %w", result.BehindProxies.Title, b.Subject.Name, failed)
		}
		defer client.Close()
		trusting = append(trusting, []policyRoute{{b, result.BehindProxies, routes[0].route, client}})
	}
	_, err = s.measureRounds(ctx, trusting, progress)
	return err
}

// trustClients applies trustedCIDRsFleet to a subject's Gateway until undo is called.
func trustClients(ctx context.Context, b *study.Bench) (undo func() error, err error) {
	gateway, k := b.Subject.Load.Target.Gateway, kubectl(b)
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
	if err := k.Apply(ctx, fmt.Sprintf(trustedCIDRsFleet, gateway.Namespace)); err != nil {
		return nil, err
	}
	return func() error { return set(context.WithoutCancel(ctx), "null") },
		set(ctx, `{"parametersRef": {"group": "fleetgate.io", "kind": "EnvoyFleet", "name": "trusting"}}`)
}

// newForwardedClient returns a client that sends an X-Forwarded-For header. It first waits until an address allow list
// accepts requests because of that header.
func newForwardedClient(ctx context.Context, b *study.Bench) (*probe.Client, error) {
	guards, errGuards := b.Subject.Load.NewGuards(ctx, false)
	address, err := singleProxyAddress(ctx, b)
	if err := errors.Join(errGuards, err); err != nil {
		return nil, err
	}
	route := b.Subject.Load.NewRoute()
	if err := errors.Join(guards.SetAdmitted(ctx, route, false), b.Subject.Load.Create(ctx, route)); err != nil {
		return nil, err
	}
	connect := func(header http.Header) *probe.Client {
		client := probe.New(address, b.Subject.Dial)
		client.Header = header
		return client
	}
	forwarded := http.Header{"X-Forwarded-For": {"192.0.2.7"}} // The allow list has only 192.0.2.0/24.
	stranger, proxy := connect(nil), connect(forwarded)
	defer stranger.Close()
	defer proxy.Close()
	if _, err = awaitStatus(ctx, stranger, route, stepTimeout, isRefused); err == nil {
		_, err = awaitStatus(ctx, proxy, route, stepTimeout, isAdmitted)
	}
	return connect(forwarded), err // Return a new client, so that all its connections go to the new listener.
}
