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

// ControllerName is that of the GatewayClasses in the output.
const ControllerName = "fleetgate.io/gatewayclass-controller"

// surroundings are the kinds that a conversion leaves as they are, and that decide what its output may refer to.
var surroundings = []Kind{
	{Version: "v1", Name: "Namespace", Resource: "namespaces", Optional: true},
	{Group: GatewayGroup, Version: "v1beta1", Name: "ReferenceGrant", Resource: "referencegrants", Optional: true},
	{Group: GatewayGroup, Version: "v1", Name: "BackendTLSPolicy", Resource: "backendtlspolicies", Optional: true},
}

// ofSurroundings are the reasons of conditions that an input without all its surroundings gets wrongly.
var ofSurroundings = []string{"RefNotPermitted", "NotAllowedByListeners", "NotAllowed"}

// ofParents are the reasons for which every implementation refuses a route, and so its copy.
var ofParents = []string{"NoMatchingListenerHostname", "NoMatchingParent"}

// check does with the output what `fleetgate translate` does, and records what an API server or Fleetgate would refuse.
// stream is the output as JSON, and sources has the notes of each of its objects by name.
func (r *Result) check(in *Input, o Options, stream []byte, sources map[string]*Notes) error {
	stream, err := appendSurroundings(stream, in, sources)
	if err != nil {
		return err
	}
	t, err := translation.Statuses(gitops.Files{"output": {Data: stream}}, translation.Config{Cluster: "converted",
		ControllerNames: []string{ControllerName}, ListenAddress: "0.0.0.0", Classes: []string{o.GatewayClass},
		Assume: []string{"Service/*/*", "ServiceImport/*/*", "Secret/*/*", "ConfigMap/*/*"}})
	if err != nil {
		return fmt.Errorf("checking the output: %w", err)
	}
	around := surroundingNames(in)
	for _, p := range t.Problems {
		if from := sources[p.Object]; from != nil {
			from.NotConverted("", fmt.Sprintf("an API server will refuse %s: %s: %s", p.Object, p.Field, p.Message))
		} else if !around[p.Object] {
			r.AboutText("the output").NotConverted("", "it cannot be checked: "+p.Message)
		}
	}
	for _, object := range t.Experimental {
		if from := sources[object]; from != nil {
			from.Different("", object+" needs the CRDs of the Gateway API's experimental channel")
		}
	}
	t.EachRef(func(ref api.Ref, part string, conditions []api.Condition) {
		object := event.Ref{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name}.String()
		if bad, from := api.Cause(conditions), sources[object]; bad != nil && from != nil {
			from.refused(ref.Kind, strings.TrimSuffix(object+", "+part, ", "), bad)
		}
	})
	return nil
}

func (n *Notes) refused(kind, what string, bad *api.Condition) {
	text := fmt.Sprintf("%s will get %s: %s (%s): %s", what, bad.Type, bad.Status, bad.Reason, bad.Message)
	switch {
	case slices.Contains(ofSurroundings, bad.Reason):
		n.Different("", "unless the cluster has a ReferenceGrant or a label that the input lacks, "+text)
	case slices.Contains(ofParents, bad.Reason) && n.kind == kind, bad.Code == record.CodeTargetNotAccepted:
		n.Different("", "as for the original, "+text)
	case lacksBundle(bad):
		n.Different("", "unless the cluster has that bundle, "+text)
	case bad.Type != "ResolvedRefs" || !slices.ContainsFunc(n.findings, Finding.isLoss): // a lost backend is reported
		n.NotConverted("", text)
	}
}

// lacksBundle reports whether a condition is about missing ClusterTrustBundles. Several bundles have no common cause,
// but no other CA certificate can be missing: the check assumes that all Secrets and ConfigMaps exist.
func lacksBundle(bad *api.Condition) bool {
	return bad.Cause.Kind == "ClusterTrustBundle" || bad.Code == record.CodeReferentNotFound &&
		(bad.Reason == "InvalidCACertificateRef" || bad.Reason == "NoValidCACertificate")
}

// appendSurroundings adds the objects of the input that the output needs, and does not replace.
func appendSurroundings(stream []byte, in *Input, sources map[string]*Notes) ([]byte, error) {
	for _, k := range surroundings {
		for _, o := range in.All(k.Group, k.Name) {
			if sources[o.String()] != nil {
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

// surroundingNames returns the names that problems have for the surroundings. Their mistakes are not the conversion's.
func surroundingNames(in *Input) map[string]bool {
	out := map[string]bool{}
	for _, k := range surroundings {
		for _, o := range in.All(k.Group, k.Name) {
			inDefault := event.Ref{Kind: k.Name, Namespace: cmp.Or(o.GetNamespace(), "default"), Name: o.GetName()}
			out[o.String()], out[inDefault.String()] = true, true
		}
	}
	return out
}
