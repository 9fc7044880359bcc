package translate

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// afterUpgrade is the end of the message for a feature that the group's format level does not allow yet.
const afterUpgrade = "only after the upgrade of Fleetgate: ask its operator to run `fleetgate upgrade finish`"

// headerOps holds the changes that a header modifier makes.
type headerOps struct {
	add    []*corev3.HeaderValueOption
	remove []string
	// changes to the Server header; Envoy overwrites that header, so envoy.HeadersFilter applies them again
	server []envoy.HeaderChange
}

// then combines the changes of two consecutive modifiers into one. Within one modifier, Envoy removes headers before it
// adds any. So the result omits the first modifier's additions of headers that the next modifier removes.
func (o headerOps) then(next headerOps) headerOps {
	removed := func(h *corev3.HeaderValueOption) bool {
		return slices.ContainsFunc(next.remove, func(name string) bool { return strings.EqualFold(name, h.Header.Key) })
	}
	return headerOps{
		add:    append(slices.DeleteFunc(slices.Clone(o.add), removed), next.add...),
		remove: append(slices.Clone(o.remove), next.remove...),
		server: slices.Concat(o.server, next.server),
	}
}

// checkHeader returns an error for a header that only Envoy may write. It applies to every field in which users can
// name a header.
func checkHeader(name string) error {
	if err := envoy.CheckHeader(name); err != nil {
		return fmt.Errorf("header %q cannot be used: %w", name, err)
	}
	return nil
}

// readHeaderModifier reads a request or response header modifier.
func (r *ruleCompiler) readHeaderModifier(f *gatewayv1.HTTPHeaderFilter, in envoy.Direction) (headerOps, error) {
	var out headerOps
	if f == nil {
		return out, errors.New("the header modifier is empty: fill it in or remove it")
	}
	for _, h := range firstChanges(f.Set) {
		out.add = append(out.add, envoy.SetHeader(string(h.Name), h.Value))
	}
	for _, h := range firstChanges(f.Add) {
		out.add = append(out.add, envoy.AddHeader(string(h.Name), h.Value))
	}
	out.remove = append(out.remove, f.Remove...)
	for _, o := range out.add {
		if err := r.checkHeaderChange(o.Header.Key, in.MayWrite); err != nil {
			return headerOps{}, err
		}
	}
	for _, name := range out.remove {
		if err := r.checkHeaderChange(name, in.MayRemove); err != nil {
			return headerOps{}, err
		}
		if in.Keeps(name) && r.view.c.cfg.Allows(format.OwnHeaders) {
			r.noteIneffectiveHeaderChange(fmt.Sprintf(
				"header %q cannot be removed, because the proxy writes it afterwards: take it "+
					"out of the filter", name))
		}
	}
	if in == envoy.Response {
		out.server = r.serverHeaderChanges(out)
	}
	return out, nil
}

// checkHeaderChange is like checkHeader, but permits harmless changes to reserved headers.
func (r *ruleCompiler) checkHeaderChange(name string, harmless func(string) bool) error {
	err := checkHeader(name)
	switch {
	case err == nil || !harmless(name):
		return err
	case !r.view.c.cfg.Allows(format.OwnHeaders):
		return fmt.Errorf("header %q can be changed %s", name, afterUpgrade)
	}
	return nil
}

func (r *ruleCompiler) serverHeaderChanges(o headerOps) []envoy.HeaderChange {
	changes := envoy.ServerChanges(o.remove, o.add)
	if len(changes) > 0 && !r.view.c.cfg.Allows(format.OwnHeaders) {
		r.noteIneffectiveHeaderChange(`header "Server" can be changed ` + afterUpgrade)
		return nil
	}
	return changes
}

// noteIneffectiveHeaderChange records that a header change has no effect. The rule is still served.
func (r *ruleCompiler) noteIneffectiveHeaderChange(message string) {
	r.note(&record.Problem{Condition: record.ConditionHeadersEffective, Reason: "HeaderKept", Message: message})
}
