package redact

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"github.com/rogpeppe/go-internal/txtar"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// shown returns the redacted configuration of all Gateways of some manifests.
func shown(t *testing.T, manifests string) string {
	controllers := []string{"fleetgate.io/gatewayclass-controller"}
	var events []event.Event
	for text := range strings.SplitSeq(manifests, "\n---\n") {
		var head struct{ Kind string }
		if err := yaml.Unmarshal([]byte(text), &head); err != nil {
			t.Fatal(err)
		}
		o := kinds.Named(head.Kind).New()
		if err := yaml.Unmarshal([]byte(text), o); err != nil {
			t.Fatal(err)
		}
		events = append(events, event.Of(o))
	}
	var changes []assemble.Change
	for _, put := range translate.New(translate.Config{Cluster: "c", ControllerNames: controllers, Version: record.Hash,
		Owns: func(string) bool { return true }, Seal: func(b, _ []byte) ([]byte, error) { return b, nil },
	}).Apply(events).Puts {
		changes = append(changes, assemble.Change{Key: put.Key, Cur: &assemble.Content{Content: put.Content()}})
	}
	state := assemble.New(assemble.Config{ControllerNames: controllers})
	state.Apply(changes)
	var all strings.Builder
	for _, g := range state.Gateways() {
		for _, r := range state.Resources(record.FleetName(g.Cluster, g.Namespace, g.Name)) {
			text, err := Resource(r)
			if err != nil || strings.Contains(string(text), Placeholder+" unreadable") {
				t.Errorf("%s: %v: %.500s", r.Name, err, text)
			}
			all.Write(text)
		}
	}
	return all.String()
}

// TestEveryCaseOfTheCompilerIsShown covers each new feature that has a case with a Gateway.
func TestEveryCaseOfTheCompilerIsShown(t *testing.T) {
	files, _ := filepath.Glob("../../../translate/testdata/*.txtar")
	configured := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, section := range txtar.Parse(text).Files {
			if section.Name == "in.yaml" && shown(t, string(section.Data)) != "" {
				configured++
			}
		}
	}
	if configured == 0 {
		t.Error("no case has a configuration")
	}
}

func TestRedirectIsShownAndTheQueryOfKeysIsNot(t *testing.T) {
	got := shown(t, `{kind: GatewayClass, metadata: {name: c},
  spec: {controllerName: fleetgate.io/gatewayclass-controller}}
---
{kind: Gateway, metadata: {namespace: a, name: g},
  spec: {gatewayClassName: c, listeners: [{name: l, protocol: HTTP, port: 8080}]}}
---
{kind: HTTPRoute, metadata: {namespace: a, name: r}, spec: {parentRefs: [{name: g}],
  rules: [{filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]}]}}
---
{kind: AccessPolicy, metadata: {namespace: a, name: p},
  spec: {targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: g}], authentication: {jwt: {
    issuer: "https://id.example", audiences: [a], keys: {url: "https://id.example/keys?v=1&code=s3cr3t"}}}}}`)
	if strings.Contains(got, "s3cr3t") || !strings.Contains(got, "remoteJwks") ||
		!strings.Contains(got, "schemeRedirect") {
		t.Errorf("the configuration is %s", got)
	}
}

func TestUnknownTypeIsLeftOut(t *testing.T) {
	listener, _ := proto.Marshal(&listenerv3.Listener{Name: "kept", ListenerFilters: []*listenerv3.ListenerFilter{{
		ConfigType: &listenerv3.ListenerFilter_TypedConfig{
			TypedConfig: &anypb.Any{TypeUrl: "example/Newer", Value: []byte("s3cr3t")}}}}})
	text, err := Resource(resource.Resource{Type: resource.Listener, Bytes: [][]byte{listener}})
	if got := string(text); err != nil || !strings.Contains(got, "kept") || !strings.Contains(got, "example/Newer") {
		t.Errorf("%s: %v", text, err)
	}
}
