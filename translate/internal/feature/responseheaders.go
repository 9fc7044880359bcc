// SPDX-License-Identifier: Apache-2.0

package feature

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/responseheaders"
)

// maxResponseHeaderBytes limits the names and values of responseHeaders, of which each Envoy route has a copy.
const maxResponseHeaderBytes = 4 << 10

var (
	headerValuePattern = regexp.MustCompile(`^[^\x00-\x08\x0a-\x1f\x7f]+$`)

	errNeedsGatewayDefaults = fmt.Errorf("it needs format level %d: run `fleetgate upgrade finish`",
		format.GatewayDefaults)
)

// compileResponseHeaders compiles the changes that package assemble copies into each route of a listener.
func compileResponseHeaders(spec *v1alpha1.TrafficPolicySpec, objects ObjectResolver) (*Effect, error) {
	in := spec.ResponseHeaders
	switch {
	case in == nil:
		return nil, nil
	case !objects.Allows(format.GatewayDefaults):
		return nil, errNeedsGatewayDefaults
	}
	var write []*corev3.HeaderValueOption
	var shown []string
	var errs []error
	size := 0
	add := func(verb string, headers []v1alpha1.Header, option func(_, _ string) *corev3.HeaderValueOption) {
		for _, h := range headers {
			name := string(h.Name)
			write, shown = append(write, option(name, h.Value)), append(shown, verb+" "+name+": "+h.Value)
			size, errs = size+len(name)+len(h.Value), append(errs, checkResponseHeader(name, envoy.Response.MayWrite))
			if !headerValuePattern.MatchString(h.Value) {
				errs = append(errs, fmt.Errorf("header %.80q: write a value of one line", name))
			}
		}
	}
	add("set", in.Set, envoy.SetHeader)
	add("add", in.Add, envoy.AddHeader)
	remove := toStrings(in.Remove)
	for _, name := range remove {
		shown = append(shown, "remove "+name)
		size, errs = size+len(name), append(errs, checkResponseHeader(name, envoy.Response.MayRemove))
		if envoy.Response.Keeps(name) {
			errs = append(errs, fmt.Errorf("the proxy writes the header %q afterwards: take it out of remove", name))
		}
	}
	if size > maxResponseHeaderBytes {
		return nil, fmt.Errorf("the headers have more than %d bytes together: shorten them", maxResponseHeaderBytes)
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	if len(shown) == 0 {
		return &Effect{Value: valueOff, Off: true}, nil
	}
	return &Effect{Value: strings.Join(shown, ", "),
		Config: envoy.ChangeResponses(responseheaders.New(remove, write), false)}, nil
}

// checkResponseHeader returns an error for an invalid name, and for a reserved name unless its change is harmless.
func checkResponseHeader(name string, harmless func(string) bool) error {
	if !headerNamePattern.MatchString(name) {
		return fmt.Errorf("%.80q is not the name of a header: correct it", name)
	}
	if err := envoy.CheckHeader(name); err != nil && !harmless(name) {
		return fmt.Errorf("header %q cannot be used: %w", name, err)
	}
	return nil
}
