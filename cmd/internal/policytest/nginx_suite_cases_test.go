package policytest

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"
)

// suiteController is an installation of ingress-nginx. Its cases are converted together, and share an Envoy.
type suiteController struct {
	name  string
	keys  map[string]string // These are the data of its ConfigMap.
	flags []string
	cases []*suiteCase
}

type suiteCase struct {
	name, from string
	text       string // These are its lines, in which its name has replaced @.
	ingresses  []*suiteIngress
	objects    string // These are further manifests, which the converter and the rig both get.
	asks       []*suiteAsk
}

type suiteIngress struct {
	metadata, annotations, spec map[string]any
}

type suiteAsk struct {
	request string
	times   int
	wants   []*suiteWant
}

// suiteWant is a part of the answer of ingress-nginx. If Fleetgate's differs, a finding on field has the words.
type suiteWant struct {
	place        string
	lines        []string
	field, words string
}

func (c *suiteCase) isRestated() bool { return strings.HasPrefix(c.from, "test/e2e/") }

func lastOf[T any](all []T) T { return all[len(all)-1] }

// suiteReader holds what the lines of a file have declared so far.
type suiteReader struct {
	controllers []*suiteController
	from        string
}

func readSuite(t *testing.T, file string) []*suiteController {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var r suiteReader
	all := strings.Split(string(text), "\n")
	for i := 0; i < len(all); i++ {
		line, place := strings.TrimSpace(all[i]), fmt.Sprintf("%s:%d", file, i+1)
		for ; i+1 < len(all) && strings.HasPrefix(all[i+1], "    "); i++ {
			line += " " + strings.TrimSpace(all[i+1])
		}
		if err := r.read(line, place); err != nil {
			t.Fatalf("%s: %v", place, err)
		}
	}
	for _, k := range r.controllers {
		for _, c := range k.cases {
			if len(c.asks) == 0 || slices.ContainsFunc(c.asks, func(a *suiteAsk) bool { return len(a.wants) == 0 }) {
				t.Fatalf("%s: the case %s lacks a request or an answer", file, c.name)
			}
		}
	}
	return r.controllers
}

func (r *suiteReader) read(line, place string) error {
	word, rest, _ := strings.Cut(line, " ")
	switch word {
	case "", "#":
		return nil
	case "from":
		r.from = rest
		return nil
	case "controller":
		r.controllers = append(r.controllers, &suiteController{name: rest, keys: map[string]string{}})
		return nil
	}
	k := lastOf(r.controllers)
	switch {
	case word == "case":
		name, _, _ := strings.Cut(rest, ":")
		k.cases = append(k.cases, &suiteCase{name: name, from: r.from})
	case len(k.cases) > 0:
		c := lastOf(k.cases)
		return c.read(strings.ReplaceAll(line, "@", c.name), place)
	case strings.HasPrefix(word, "--"):
		k.flags = append(k.flags, line)
	case strings.HasSuffix(word, ":"):
		k.keys[strings.TrimSuffix(word, ":")] = rest
	default:
		return errors.New("want a flag, a key or a case")
	}
	return nil
}

func (c *suiteCase) read(line, place string) error {
	c.text += line + "\n"
	word, rest, _ := strings.Cut(line, " ")
	times, notRepeated := strconv.Atoi(strings.TrimSuffix(word, "x"))
	switch {
	case word == "ingress":
		c.addIngress(rest)
	case word == "object":
		kind, fields, _ := strings.Cut(rest, " ")
		name, fields, _ := strings.Cut(fields, " ")
		c.objects += fmt.Sprintf("---\napiVersion: v1\nkind: %s\nmetadata: {name: %s}\n%s\n", kind, name, fields)
	case word == "want":
		ask := lastOf(c.asks)
		ask.wants = append(ask.wants, &suiteWant{place: place, lines: strings.Split(rest, " | ")})
	case word == "but":
		w := lastOf(lastOf(c.asks).wants)
		w.field, w.words, _ = strings.Cut(rest, " says ")
		if w.words == "" {
			return errors.New("want but FIELD says WORDS")
		}
	case strings.HasSuffix(word, ":"):
		return lastOf(c.ingresses).set(strings.TrimSuffix(word, ":"), rest)
	case notRepeated == nil:
		c.asks = append(c.asks, &suiteAsk{request: rest, times: times})
	case word == strings.ToUpper(word):
		c.asks = append(c.asks, &suiteAsk{request: line, times: 1})
	default:
		return errors.New("unknown word " + word)
	}
	return nil
}

// addIngress adds an Ingress that is younger than the others of the case.
func (c *suiteCase) addIngress(list string) {
	var paths []any
	for item := range strings.SplitSeq(list, ", ") {
		if f := strings.Fields(item); len(f) > 0 {
			service := c.name + "-" + f[2]
			c.text += service + "\n"
			paths = append(paths, map[string]any{"pathType": f[0], "path": f[1], "backend": map[string]any{
				"service": map[string]any{"name": service, "port": map[string]any{"number": 80}}}})
		}
	}
	rule := map[string]any{"host": c.name + ".example"}
	if paths != nil {
		rule["http"] = map[string]any{"paths": paths}
	}
	annotations, n := map[string]any{}, len(c.ingresses)+1
	c.ingresses = append(c.ingresses, &suiteIngress{annotations: annotations,
		metadata: map[string]any{"name": fmt.Sprintf("%s-%d", c.name, n), "annotations": annotations,
			"creationTimestamp": time.Date(2025, 1, n, 0, 0, 0, 0, time.UTC)},
		spec: map[string]any{"ingressClassName": "nginx", "rules": []any{rule}}})
}

func (ing *suiteIngress) set(key, value string) error {
	switch {
	case key == "host":
		ing.spec["rules"].([]any)[0].(map[string]any)["host"] = value
	case key == "tls":
		f := strings.Fields(value)
		ing.spec[key] = []any{map[string]any{"secretName": f[0], "hosts": f[1:]}}
	case strings.HasPrefix(key, "spec."):
		var field any
		err := yaml.Unmarshal([]byte(value), &field)
		ing.spec[strings.TrimPrefix(key, "spec.")] = field
		return err
	case strings.Contains(key, "/"):
		ing.annotations[key] = value
	default:
		ing.annotations["nginx.ingress.kubernetes.io/"+key] = strings.ReplaceAll(value, `\n`, "\n")
	}
	return nil
}

// installation is ingress-nginx as its chart installs it, with the ConfigMap's data and the container's arguments.
const installation = `---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: nginx}
spec: {controller: k8s.io/ingress-nginx}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: ingress-nginx-controller}
data: %s
---
apiVersion: v1
kind: Service
metadata: {name: ingress-nginx-controller, labels: {app.kubernetes.io/name: ingress-nginx}}
spec:
  type: LoadBalancer
  selector: {app.kubernetes.io/name: ingress-nginx}
  ports: [{name: http, port: 80, targetPort: http}, {name: https, port: 443, targetPort: https}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ingress-nginx-controller}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: ingress-nginx}}
  template:
    metadata: {labels: {app.kubernetes.io/name: ingress-nginx}}
    spec:
      containers:
      - name: controller
        image: ingress-nginx/controller:v1.15.1
        args: %s
        ports: [{name: http, containerPort: 80}, {name: https, containerPort: 443}]
`

// manifests returns the installation and the Ingresses of its cases.
func (k *suiteController) manifests() string {
	encode := func(value any) []byte {
		text, _ := json.Marshal(value)
		return text
	}
	out := fmt.Sprintf(installation, encode(k.keys), encode(append([]string{"/nginx-ingress-controller",
		"--configmap=$(POD_NAMESPACE)/ingress-nginx-controller",
		"--publish-service=$(POD_NAMESPACE)/ingress-nginx-controller"}, k.flags...)))
	for _, c := range k.cases {
		for _, ing := range c.ingresses {
			out += fmt.Sprintf("---\napiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata: %s\nspec: %s\n",
				encode(ing.metadata), encode(ing.spec))
		}
	}
	return out
}

// certificate returns the Secret with the name of the case, if an Ingress names it.
func (c *suiteCase) certificate(t *testing.T) (secret string) {
	if strings.Contains(c.text, "tls: "+c.name+" ") {
		_, secret = selfSigned(t, c.name)
	}
	return secret
}
