// SPDX-License-Identifier: Apache-2.0

package peers

import (
	"cmp"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/tools/txtar"
	"sigs.k8s.io/yaml"
)

const caseNamespace = "moving"

// conversionCase is a section of testdata/conversion.txtar, which describes the format.
type conversionCase struct {
	name, gateway, port string
	requests            []string
	differs             map[string]string // what the report says, by aspect
}

// readCases returns the cases, and all their objects. pod is the address of a pod of the Service "two".
func readCases(t *testing.T, pod string) (cases []conversionCase, manifests string) {
	archive, err := txtar.ParseFile("testdata/conversion.txtar")
	must(t, err)
	variables := strings.NewReplacer(append(tokens(t), "$POD", pod, "$LONG", strings.Repeat("long/", 100))...)
	for _, file := range archive.Files {
		documents := strings.Split(variables.Replace(string(file.Data)), "---\n")
		c := conversionCase{name: file.Name, gateway: "plain", port: "80", differs: map[string]string{}}
		if c.name != "common" {
			c.parse(documents[0])
			cases, documents = append(cases, c), documents[1:]
			if !slices.ContainsFunc(documents, func(d string) bool {
				return strings.HasPrefix(d,
					"kind: HTTPRoute\n")
			}) {
				documents = append(documents, "kind: HTTPRoute\nspec: {rules: [{backendRefs: [{name: one, port: "+
					"80}]}]}")
			}
		}
		for _, document := range documents {
			manifests += "---\n" + c.complete(t, document)
		}
	}
	return cases, manifests
}

func (c *conversionCase) parse(lines string) {
	for line := range strings.Lines(lines) {
		switch word, rest, _ := strings.Cut(strings.TrimSpace(line), " "); word {
		case "via":
			gateway, port, _ := strings.Cut(rest, " ")
			c.gateway, c.port = gateway, cmp.Or(port, "80")
		case "differs":
			aspect, says, _ := strings.Cut(rest, ": ")
			c.differs[aspect] = says
		default:
			c.requests = append(c.requests, strings.TrimSpace(line))
		}
	}
}

// complete fills in what the objects of a case leave out.
func (c *conversionCase) complete(t *testing.T, document string) string {
	var o struct {
		APIVersion string         `json:"apiVersion"`
		Kind       string         `json:"kind"`
		Metadata   map[string]any `json:"metadata"`
		Spec       map[string]any `json:"spec,omitempty"`
		Data       any            `json:"data,omitempty"`
		StringData any            `json:"stringData,omitempty"`
	}
	o.Metadata = map[string]any{"name": c.name, "namespace": caseNamespace}
	must(t, yaml.UnmarshalStrict([]byte(document), &o))
	const gatewayAPI = "gateway.networking.k8s.io"
	o.APIVersion = cmp.Or(map[string]string{"Secret": "v1", "ConfigMap": "v1", "Gateway": gatewayAPI + "/v1",
		"HTTPRoute": gatewayAPI + "/v1"}[o.Kind], "gateway.envoyproxy.io/v1alpha1")
	if o.Kind == "HTTPRoute" {
		o.Spec["hostnames"], o.Spec["parentRefs"] = []string{c.name + ".test"}, []any{map[string]any{"name": c.gateway}}
	}
	if strings.HasSuffix(o.Kind, "Policy") && o.Spec["targetRefs"] == nil && o.Spec["targetSelectors"] == nil {
		o.Spec["targetRefs"] = []any{map[string]any{"group": gatewayAPI, "kind": "HTTPRoute", "name": c.name}}
	}
	out, err := yaml.Marshal(o)
	must(t, err)
	return string(out)
}

// tokens returns the variables for a key set and two tokens, each followed by its value.
func tokens(t *testing.T) []string {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), Algorithm: "RS256"}}})
	must(t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: key}, nil)
	must(t, err)
	token := func(user, audience, group, scope string) string {
		signed, err := jwt.Signed(signer).Claims(map[string]any{"iss": "https://login.test", "sub": user,
			"aud":    audience,
			"groups": []string{group}, "scope": scope, "exp": time.Now().Add(time.Hour).Unix()}).Serialize()
		must(t, err)
		return signed
	}
	return []string{"$KEYS", string(keys), "$ALICE", token("alice", "shop", "staff", "read write"),
		"$BOB", token("bob", "blog", "guests", "read")}
}

// echoBackends returns a namespace with the Services "one" and "two", which answer with the request that they got.
func echoBackends() string {
	out := "apiVersion: v1\nkind: Namespace\nmetadata: {name: " + caseNamespace + "}\n"
	for _, name := range []string{"one", "two"} {
		out += fmt.Sprintf(`---
apiVersion: v1
kind: Pod
metadata: {name: %[1]s, namespace: %[2]s, labels: {app: %[1]s}}
spec:
  containers: [{name: echo, image: echo-basic, env: [{name: POD_NAME, value: %[1]s}]}]
---
apiVersion: v1
kind: Service
metadata: {name: %[1]s, namespace: %[2]s}
spec: {selector: {app: %[1]s}, ports: [{port: 80, targetPort: 3000}]}
`, name, caseNamespace)
	}
	return out
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
