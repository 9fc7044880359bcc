package convert

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
	"github.com/fleetgate/fleetgate/cmd/translation"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// ControllerName is the controller name of the GatewayClasses in the output.
const ControllerName = "fleetgate.io/gatewayclass-controller"

// supportingKinds are the kinds that are not converted, but that determine which references in the output are valid.
var supportingKinds = []Kind{
	{Version: "v1", Name: "Namespace", Resource: "namespaces", Optional: true},
	{Version: "v1", Name: "Service", Resource: "services", Optional: true},
	{Group: GatewayGroup, Version: "v1beta1", Name: "ReferenceGrant", Resource: "referencegrants", Optional: true},
	{Group: GatewayGroup, Version: "v1", Name: "BackendTLSPolicy", Resource: "backendtlspolicies", Optional: true},
}

// notPermittedReasons are the condition reasons that can be false alarms, because the cluster may have a ReferenceGrant
// or a Namespace label that the input lacks.
var notPermittedReasons = []string{"RefNotPermitted", "NotAllowedByListeners", "NotAllowed"}

// parentMismatchReasons are the condition reasons for which every Gateway API implementation rejects a route. If a
// converted route is rejected for one of these reasons, the original route was rejected too, so the conversion is not
// at fault.
var parentMismatchReasons = []string{"NoMatchingListenerHostname", "NoMatchingParent"}

// validateOutput translates the output as `fleetgate translate` does, and records a finding for each object that an API
// server or Fleetgate would reject. stream is the output as JSON. sources maps the name of each output object to the
// Notes of the input object that it was converted from.
func (r *Result) validateOutput(in *Input, o Options, stream []byte, sources map[string]*Notes) error {
	stream, err := appendSupportingObjects(stream, in, sources)
	if err != nil {
		return err
	}
	t, err := translation.Statuses(gitops.Files{"output": {Data: stream}}, translation.Config{Cluster: "converted",
		ControllerNames: []string{ControllerName}, ListenAddress: "0.0.0.0", Classes: []string{o.GatewayClass},
		Assume: []string{"Service/*/*", "ServiceImport/*/*", "Secret/*/*", "ConfigMap/*/*"}})
	if err != nil {
		return fmt.Errorf("checking the output: %w", err)
	}
	around := supportingObjectNames(in)
	for _, p := range t.Problems {
		if from := sources[p.Object]; from != nil {
			from.NotConverted("", fmt.Sprintf("an API server will refuse %s: %s: %s", p.Object, p.Field, p.Message))
		} else if !around[p.Object] {
			r.NotesForSubject("the output").NotConverted("", "it cannot be checked: "+p.Message)
		}
	}
	for _, object := range t.Experimental {
		if from := sources[object]; from != nil {
			from.Different("", object+" needs the CRDs of the Gateway API's experimental channel")
		}
	}
	for _, f := range t.Findings {
		object := event.Ref{Kind: f.Subject.Kind, Namespace: f.Subject.Namespace, Name: f.Subject.Name}.String()
		if from := sources[object]; from != nil && f.Reason == record.ReasonNotEnforced {
			from.Warn("client addresses", "fleetgate wait will fail for "+object+": "+f.Message)
		}
	}
	t.EachRef(func(ref api.Ref, part string, conditions []api.Condition) {
		object := event.Ref{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name}.String()
		if bad, from := api.Cause(conditions), sources[object]; bad != nil && from != nil {
			from.recordBadCondition(ref.Kind, strings.TrimSuffix(object+", "+part, ", "), bad)
		}
	})
	return nil
}

func (n *Notes) recordBadCondition(kind, what string, bad *api.Condition) {
	text := fmt.Sprintf("%s will get %s: %s (%s): %s", what, bad.Type, bad.Status, bad.Reason, bad.Message)
	switch {
	case bad.Reason == "NotAllowedByListeners" && slices.ContainsFunc(n.findings,
		func(f Finding) bool { return f.Field == "spec.parentRefs" && f.Verdict == NotConverted }):
		// That finding has the cause.
	case slices.Contains(notPermittedReasons, bad.Reason):
		n.Different("", "unless the cluster has a ReferenceGrant or a label that the input lacks, "+text)
	case slices.Contains(parentMismatchReasons, bad.Reason) && n.kind == kind, bad.Code == record.CodeTargetNotAccepted,
		bad.Reason == "BackendNotFound" && bad.Cause.Kind == "Service":
		n.Different("", "as for the original, "+text)
	case isTrustBundleMissing(bad):
		n.Different("", "unless the cluster has that bundle, "+text)
	case bad.Type != "ResolvedRefs" || !strings.HasSuffix(kind, "Route") ||
		!slices.ContainsFunc(n.findings, Finding.isUnconvertedOrDenied):
		// Do not report a route's failed ResolvedRefs condition if its source already has an unconverted field, such
		// as a backend, that explains it.
		n.NotConverted("", text)
	}
}

// isTrustBundleMissing reports whether a condition is about missing ClusterTrustBundles. The condition's Cause names a
// bundle only if exactly one is missing, so any missing CA certificate also counts. Such a certificate can only be a
// bundle, because validateOutput assumes that all Secrets and ConfigMaps exist.
func isTrustBundleMissing(bad *api.Condition) bool {
	return bad.Cause.Kind == "ClusterTrustBundle" || bad.Code == record.CodeReferentNotFound &&
		(bad.Reason == "InvalidCACertificateRef" || bad.Reason == "NoValidCACertificate")
}

// appendSupportingObjects appends the input's objects of the supportingKinds to stream as JSON. It skips an object if
// the output has one of the same kind and name, and a Service that may be different in the cluster.
func appendSupportingObjects(stream []byte, in *Input, sources map[string]*Notes) ([]byte, error) {
	for _, k := range supportingKinds {
		for _, o := range in.All(k.Group, k.Name) {
			if sources[o.String()] != nil || k.Name == "Service" && o.Uncertainty != "" {
				continue
			}
			text, err := json.Marshal(o.Object)
			if err != nil {
				return nil, fmt.Errorf("reading %s: %w", o, err)
			}
			stream = append(append(stream, text...), '\n')
		}
	}
	return stream, nil
}

// supportingObjectNames returns the set of names of the input's objects of the supportingKinds, spelled as
// in the translator's problem reports. The conversion is not responsible for problems in these objects.
func supportingObjectNames(in *Input) map[string]bool {
	out := map[string]bool{}
	for _, k := range supportingKinds {
		for _, o := range in.All(k.Group, k.Name) {
			inDefault := event.Ref{Kind: k.Name, Namespace: cmp.Or(o.GetNamespace(), "default"), Name: o.GetName()}
			out[o.String()], out[inDefault.String()] = true, true
		}
	}
	return out
}
