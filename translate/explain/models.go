// SPDX-License-Identifier: Apache-2.0

package explain

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/translate/internal/modelname"
)

// readModel sets the headers of a request as a host that routes by model would. A probe has no body, so its model
// header stands for the model in the body. readModel returns an outcome if the host refuses the request regardless of
// its body.
func (t *trace) readModel(config *routev3.RouteConfiguration, q Request) *Outcome {
	if !modelname.Reads(config, t.selectRoutes(config, q).host) {
		return nil
	}
	name, _, _ := strings.Cut(cmp.Or(q.Header[modelname.Headers[0]], q.Header[modelname.Headers[1]]), "\n")
	maps.DeleteFunc(q.Header, func(header, _ string) bool { return modelname.Removes(header) })
	stream, refusal := modelname.Stream(t.upgradeOffer, q.Header["content-type"], q.target())
	if refusal != "" {
		return &Outcome{Action: Respond, Status: 415, Reason: refusal}
	}
	assumed := "a body that names none; -H 'X-Gateway-Model-Name: NAME' stands for one that does"
	switch {
	case stream:
		assumed = "a stream, whose body is not read"
	case name != "":
		assumed = fmt.Sprintf("a body that names %q", name)
		for _, header := range modelname.Headers {
			q.Header[header] = name
		}
	}
	t.answer.Notes = append(t.answer.Notes, "the listener takes the model from the body, never from a client's header, "+
		"and refuses bodies that are too large or ambiguous. This answer is for "+assumed)
	return nil
}
