// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

const classWithParameters = `
{kind: GatewayClass, metadata: {name: c}, spec: {controllerName: fleetgate.io/gatewayclass-controller,
  parametersRef: {group: fleetgate.io, kind: EnvoyFleet, namespace: infra, name: class}}}
`

func fleetIn(namespace, name string, fields ...string) string {
	return fmt.Sprintf("---\n{kind: EnvoyFleet, metadata: {namespace: %s, name: %s}, spec: {%s}}\n", namespace, name,
		strings.Join(slices.DeleteFunc(fields, func(f string) bool { return f == "" }), ", "))
}

// gatewayIn returns a Gateway of the class c that names an EnvoyFleet, unless parameters is "".
func gatewayIn(namespace, parameters string) string {
	if parameters != "" {
		parameters = "infrastructure: {parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: " +
			parameters + "}},"
	}
	return fmt.Sprintf("---\n{kind: Gateway, metadata: {namespace: %s, name: g}, spec: {gatewayClassName: c, %s "+
		"listeners: [{name: http, port: 80, protocol: HTTP}]}}\n", namespace, parameters)
}

func gatewayRecordIn(t *testing.T, c *Compiler, namespace string) (g record.Gateway) {
	t.Helper()
	put := c.Records()[record.Key{Cluster: c.cfg.Cluster, Namespace: namespace, Kind: record.KindGateway, Name: "g"}]
	if err := record.Unmarshal(put.Payload, &g); err != nil {
		t.Fatal(err)
	}
	return g
}

// TestNoPrivilegeWithoutConsent edits the EnvoyFleets of a class and of its tenants at random. A fleet that Fleetgate
// would create or change has exactly the node ports, host ports and service account that its class gives to its
// namespace.
func TestNoPrivilegeWithoutConsent(t *testing.T) {
	namespaces := []string{"infra", "a", "b"}
	privileges := func(r *rand.Rand, n int) []string {
		return []string{pick(r, "", "service: {type: NodePort}", fmt.Sprintf("service: {nodePorts: [{port: 80, "+
			"nodePort: %d}]}", n)), pick(r, "", fmt.Sprintf("pod: {hostPorts: [{port: 80, hostPort: %d}]}", n),
			fmt.Sprintf("pod: {serviceAccountName: a%d}", n))}
	}
	const ofOperator, ofTenant = 31111, 32222
	granted, withheld := 0, 0
	for seed := range uint64(20) {
		r, c := rand.New(rand.NewPCG(seed, 0)), New(testConfig())
		c.Apply(parseObjects(t, classWithParameters+gatewayIn("infra", "")+gatewayIn("a", "")+gatewayIn("b", "")))
		class, allowed := "", ""
		for step := range 30 {
			tenant := pick(r, namespaces...)
			edit := pick(r, gatewayIn(tenant, pick(r, "", "own", "class")), fleetIn(tenant, "own", "replicas: 1"),
				fleetIn(tenant, "own", append(privileges(r, ofTenant), pick(r, "", "allowed: {namespaces: [a, b]}"))...))
			if step%4 == 0 {
				allowed = pick(r, "", "a", "infra, b")
				class = fleetIn("infra", "class", append(privileges(r, ofOperator),
					map[bool]string{true: "allowed: {namespaces: [" + allowed + "]}"}[allowed != ""])...)
				edit = class
			}
			c.Apply(parseObjects(t, edit))
			for _, namespace := range namespaces {
				g := gatewayRecordIn(t, c, namespace)
				i, offers := value(g.Infrastructure), strings.Contains(class, fmt.Sprint(ofOperator))
				may := slices.Contains(strings.Split(allowed, ", "), namespace) || allowed == "" && namespace == "infra"
				has := strings.Contains(i.Parameters, fmt.Sprint(ofOperator))
				switch {
				case strings.Contains(i.Parameters, fmt.Sprint(ofTenant)), !i.Invalid && has != (offers && may),
					!i.Invalid && (len(g.Problems) > 0) != (offers && !may):
					t.Fatalf("seed %d, step %d: %s has %s and %+v from\n%s", seed, step, namespace, i.Parameters,
						g.Problems, class)
				case !i.Invalid && has:
					granted++
				case !i.Invalid && offers:
					withheld++
				}
			}
		}
	}
	if min(granted, withheld) < 100 {
		t.Errorf("privileges were granted %d times, and withheld %d times", granted, withheld)
	}
}

// TestExposureFieldsWaitForTheUpgrade: a Gateway gets no Service without its source ranges, and its policies do not
// mistake a proxy for the client.
func TestExposureFieldsWaitForTheUpgrade(t *testing.T) {
	const header = "clientIPDetection: {header: {name: x-client, trustedCIDRs: [10.0.0.0/8]}}"
	for _, fields := range []string{"service: {name: a}", "service: {loadBalancerSourceRanges: [10.0.0.0/8]}",
		"service: {nodePorts: [{port: 80, nodePort: 30080}]}", "pod: {annotations: {a: b}}", header} {
		for _, level := range []int{format.FleetExposure - 1, format.FleetExposure} {
			cfg := testConfig()
			cfg.Level = level
			c := New(cfg)
			c.Apply(parseObjects(t, classWithParameters+fleetIn("infra", "class", fields)+gatewayIn("infra", "")))
			g, waits := gatewayRecordIn(t, c, "infra"), level < format.FleetExposure
			unknown := slices.ContainsFunc(g.Problems,
				func(p record.Problem) bool { return p.Reason == record.ReasonAddressesUnknown })
			if g.Infrastructure.Invalid != waits || unknown != (waits && fields == header) || format.Needs(g) > level {
				t.Errorf("%s at level %d: %+v, %+v", fields, level, g.Infrastructure, g.Problems)
			}
		}
	}
}

// TestARejectedGatewayKeepsItsNewestRestrictions: the last good version must neither lift source ranges, nor bring back
// a port that the operator has withdrawn.
func TestARejectedGatewayKeepsItsNewestRestrictions(t *testing.T) {
	for _, c := range []struct{ earlier, newest, want string }{
		{"replicas: 1", "service: {loadBalancerSourceRanges: [10.0.0.0/8]}", "10.0.0.0/8"},
		{"pod: {hostPorts: [{port: 80, hostPort: 80}]}", "replicas: 3", `{"replicas":3}`},
		{"replicas: 1", "replicas: 3", `{"replicas":1}`},
	} {
		compiler := New(testConfig())
		k := record.Key{Cluster: compiler.cfg.Cluster, Namespace: "infra", Kind: record.KindGateway, Name: "g"}
		compile := func(fields string, index uint64) *assemble.Content {
			compiler.Apply(parseObjects(t, classWithParameters+fleetIn("infra", "class", fields)+gatewayIn("infra", "")))
			return &assemble.Content{Content: compiler.Records()[k].Content(), Index: index}
		}
		earlier := compile(c.earlier, 1)
		s := assembled(compiler)
		newest := compile(c.newest, 2)
		s.Apply([]assemble.Change{{Key: k, Cur: newest, Prev: earlier, Pins: []assemble.Pin{{Form: newest.Hash}}}})
		if i, _ := s.Infrastructure(k); !strings.Contains(i.Asked.Parameters, c.want) {
			t.Errorf("%s is rejected after %s, and the fleet gets %s", c.newest, c.earlier, i.Asked.Parameters)
		}
	}
}

// TestInvalidParametersStopNoRestriction: a tenant names a missing EnvoyFleet, and the operator then edits the class.
func TestInvalidParametersStopNoRestriction(t *testing.T) {
	const ports, allowed = "service: {nodePorts: [{port: 80, nodePort: 30080}]}", "allowed: {namespaces: [a]}"
	const account = "pod: {serviceAccountName: cloud}"
	const before = `{"service":{"nodePorts":[{"port":80,"nodePort":30080}]},"pod":{"serviceAccountName":"cloud"}}`
	for _, c := range []struct {
		class []string
		want  string
	}{
		{[]string{ports, account, allowed, "replicas: 3"}, before},
		{[]string{"replicas: -1"}, before},
		{[]string{ports, account}, `{"service":{},"pod":{}}`},
		{[]string{"service: {loadBalancerSourceRanges: [10.0.0.0/8]}", allowed},
			`{"service":{"loadBalancerSourceRanges":["10.0.0.0/8"]},"pod":{}}`},
	} {
		cfg := testConfig()
		cfg.Committed = func(record.Key) []byte { return nil }
		compiler := New(cfg)
		compiler.Apply(parseObjects(t, classWithParameters+fleetIn("infra", "class", ports, account, allowed)+
			gatewayIn("a", "")))
		compiler.Apply(parseObjects(t, gatewayIn("a", "missing")))
		compiler.Apply(parseObjects(t, fleetIn("infra", "class", c.class...)))
		if i := gatewayRecordIn(t, compiler, "a").Infrastructure; !i.Invalid || i.Parameters != c.want {
			t.Errorf("%q: %+v, want %s", c.class, i, c.want)
		}
	}
}

func TestServicesThatKubernetesWouldRefuse(t *testing.T) {
	const shared = "nodePorts: [{port: 53, nodePort: 30053}, {port: 53, protocol: UDP, nodePort: 30053}]"
	for fields, invalid := range map[string]bool{shared: false, shared + ", perProtocol: true": true,
		"loadBalancerSourceRanges: [192.0.2.5/24]": false, `loadBalancerSourceRanges: ["::ffff:10.0.0.0/104"]`: true} {
		c := New(testConfig())
		c.Apply(parseObjects(t, classWithParameters+fleetIn("infra", "class", "service: {"+fields+"}")+
			gatewayIn("infra", "")))
		if g := gatewayRecordIn(t, c, "infra"); g.Infrastructure.Invalid != invalid {
			t.Errorf("%s: %+v", fields, g.Problems)
		}
	}
}

func TestWithheldPortsHaveACode(t *testing.T) {
	for fields, want := range map[string]string{
		"service: {nodePorts: [{port: 80, nodePort: 30080}]}": record.CodePortsWithheld,
		"pod: {hostPorts: [{port: 80, hostPort: 80}]}":        record.CodePortsWithheld,
		"pod: {serviceAccountName: cloud}":                    "",
	} {
		c := New(testConfig())
		c.Apply(parseObjects(t, classWithParameters+fleetIn("infra", "class", fields)+gatewayIn("a", "")))
		if got := gatewayRecordIn(t, c, "a").Problems; len(got) != 1 || got[0].Code != want {
			t.Errorf("%s: %+v", fields, got)
		}
	}
}
