package fleet

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

func parse[T any](t *testing.T, text string, into T) T {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), &into); err != nil {
		t.Fatal(err)
	}
	return into
}

// holds checks that the JSON of a value contains some texts, and lacks those that begin with "!".
func holds(t *testing.T, v any, texts ...string) {
	t.Helper()
	raw, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range texts {
		if text, without := strings.CutPrefix(want, "!"); strings.Contains(string(raw), text) == without {
			t.Errorf("want %s in %s", want, raw)
		}
	}
}

// fleetWith returns a reconciled fleet whose Gateway has some fields.
func fleetWith(t *testing.T, fields string) (*memory, *Provisioner) {
	m, p := newMemory()
	m.set(parse(t, fields, m.gateways["n/g"]))
	m.round(p)
	return m, p
}

func TestObjectsSuitPlatforms(t *testing.T) {
	const service = "Service/g-envoy"
	for _, c := range []struct {
		failure, gateway, object string
		want                     []string
	}{
		{"OpenShift refuses the IDs", `{}`, deploymentID,
			[]string{"!runAsUser", "!runAsGroup", "!fsGroup", `"runAsNonRoot":true`}},
		{"nodes without a zone share Envoys", `{}`, deploymentID,
			[]string{"podAntiAffinity", `!"topologyKey":"kubernetes.io/hostname","whenUnsatisfiable"`}},
		{"the user's affinity is lost", `parameters: {placement: {affinity: {nodeAffinity: {}}}}`, deploymentID,
			[]string{"podAntiAffinity", "nodeAffinity"}},
		{"the user's spreading is overruled", `parameters: {placement: {topologySpreadConstraints: [{maxSkew: 2}]}}`,
			deploymentID, []string{"!podAntiAffinity", `"maxSkew":2`}},
		{"a rollout outruns the load balancer", `{}`, deploymentID,
			[]string{`"minReadySeconds":10`, "--drain-delay=30s", `"terminationGracePeriodSeconds":70`}},
		{"a rollout waits for no load balancer", `parameters: {service: {type: ClusterIP}}`, deploymentID,
			[]string{"!minReadySeconds", "--drain-delay=5s"}},
		{"the user's times are ignored", `parameters: {kind: DaemonSet, minReadySeconds: 3, drain: {delay: 5s}}`,
			"DaemonSet/g-envoy", []string{`"minReadySeconds":3`, "--drain-delay=5s"}},
		{"a private image is not pulled", `parameters: {imagePullSecrets: [{name: a}]}`, deploymentID,
			[]string{`"imagePullSecrets":[{"name":"a"}]`}},
		{"the Service has one family",
			`parameters: {service: {ipFamilies: [IPv6, IPv4], ipFamilyPolicy: PreferDualStack}}`,
			service, []string{`"ipFamilies":["IPv6","IPv4"]`, `"ipFamilyPolicy":"PreferDualStack"`}},
		{"a health check meets a closed port", `{ports: [{number: 80, protocol: TCP}, {number: 443, protocol: TCP}],
			closed: [{number: 80, protocol: TCP}]}`, service, []string{`"ports":[{"name":"tcp-443"`, "tcp-80"}},
		{"AWS refuses loadBalancerIP",
			`{addresses: [{value: 192.0.2.1}], parameters: {service: {loadBalancerIP: "Off"}}}`,
			service, []string{"!192.0.2.1"}},
	} {
		t.Run(c.failure, func(t *testing.T) {
			m, _ := fleetWith(t, strings.ReplaceAll(c.gateway, "\t", " "))
			holds(t, m.objects[c.object], c.want...)
		})
	}
}

func TestEachProtocolHasItsLoadBalancer(t *testing.T) {
	m, p := fleetWith(t, `{ports: [{number: 53, protocol: TCP}, {number: 53, protocol: UDP}], `+
		`parameters: {service: {perProtocol: true}}}`)
	udp := "Service/" + shortened("g-envoy", "g-envoy/udp")
	if m.objects[udp] == nil {
		t.Fatal("there is no Service for UDP")
	}
	holds(t, m.objects["Service/g-envoy"], "tcp-53", "!udp-53")
	holds(t, m.objects[udp], "udp-53", "!tcp-53", `"type":"LoadBalancer"`)
	m.status("Service/g-envoy", parse(t, `loadBalancer: {ingress: [{ip: 192.0.2.1}]}`, Object{}))
	m.round(p)
	holds(t, m.states["n/g"].Problem, udp[len("Service/"):], "no address")
	m.status(udp, parse(t, `loadBalancer: {ingress: [{ip: 192.0.2.2}]}`, Object{}))
	m.round(p)
	holds(t, m.states["n/g"], `"Addresses":["192.0.2.1","192.0.2.2"]`, `"Problem":""`,
		`"UDPAddresses":["192.0.2.2"]`)
}

func TestAddressesAreInTheFamiliesOfTheService(t *testing.T) {
	for _, c := range []struct{ spec, want string }{
		{`{type: ClusterIP, clusterIP: 10.0.0.1, clusterIPs: [10.0.0.1, "fd00::1"]}`,
			`"Addresses":["10.0.0.1","fd00::1"],"ClusterIPs":["10.0.0.1","fd00::1"]`},
		{`{type: NodePort, ipFamilies: [IPv4, IPv6]}`, `"Addresses":["192.0.2.7","2001:db8::7"]`},
		{`{type: NodePort, ipFamilies: [IPv6]}`, `"Addresses":["2001:db8::7"]`},
	} {
		spec := parse(t, c.spec, map[string]any{})
		m, p := fleetWith(t, "parameters: {service: {type: "+text(spec["type"])+"}}")
		for field, v := range spec {
			at(m.objects["Service/g-envoy"], "spec")[field] = v
		}
		m.pod("a", "True", nil)
		at(m.objects["Pod/a"], "status")["hostIPs"] = parse(t, `[{ip: 192.0.2.7}, {ip: "2001:db8::7"}]`, []any{})
		m.round(p)
		holds(t, m.states["n/g"], c.want)
	}
}

func TestMutationsAreNotFought(t *testing.T) {
	m, p := fleetWith(t, `{}`)
	pod := at(m.objects[deploymentID], "spec", "template", "spec")
	pod["volumes"] = slices.Insert(pod["volumes"].([]any), 0, any(map[string]any{"name": "authorities"}))
	if got := m.round(p); len(got) != 0 {
		t.Errorf("after a policy added a volume: %q", got)
	}
	// A policy that rewrites the image does so again with each write, which then changes nothing.
	items(pod["containers"])[0]["image"] = "mirror/fleetgate"
	mutated := m.objects[deploymentID]
	for _, step := range []struct {
		version string
		writes  int
	}{{"7", 1}, {"7", 0}, {"8", 1}} {
		m.objects[deploymentID], mutated.metadata()["resourceVersion"] = mutated, step.version
		if got := m.round(p); len(got) != step.writes {
			t.Errorf("%+v: %q", step, got)
		}
	}
}

func TestPullSecretsOfTheInstallationTakeTurns(t *testing.T) {
	s := newStaged(t)
	s.config.Install = parse(t, `pullSecrets: [a, b]`, s.config.Install)
	s.step("v1", true)
	s.has("!imagePullSecrets")
	s.step("v1", false)
	s.has(`"imagePullSecrets":[{"name":"a"},{"name":"b"}]`)
	s.set(parse(t, `parameters: {imagePullSecrets: [{name: own}]}`, s.gateways["n/g"]))
	s.step("v1", true)
	s.has(`"imagePullSecrets":[{"name":"own"}]`)
}

func TestTheStatePassesOnWhatKubernetesReports(t *testing.T) {
	const (
		service = "Service/g-envoy"
		working = `loadBalancer: {ingress: [{ip: 192.0.2.1}]}`
		failed  = `{type: Warning, reason: SyncLoadBalancerFailed, message: mixed protocol, ` +
			`lastTimestamp: "2026-01-01T00:00:02Z"}`
		waits = `containerStatuses: [{state: {waiting: {reason: ImagePullBackOff, message: "no\e[2J image"}}}]`
	)
	nothing := []string{`"Refused":null,"Problem":""`}
	for _, c := range []struct {
		name, gateway, object, status string
		events                        []string
		ready                         bool // another pod is
		want                          []string
	}{
		{name: "quota", object: deploymentID,
			status: `conditions: [{type: ReplicaFailure, status: "True", reason: FailedCreate, ` +
				`message: exceeded quota}]`,
			want: []string{`"Problem":"Kubernetes reports for Deployment g-envoy: FailedCreate: exceeded quota"`}},
		{name: "quota of a DaemonSet", gateway: "parameters: {kind: DaemonSet}", object: "DaemonSet/g-envoy",
			status: `desiredNumberScheduled: 2`,
			events: []string{`{type: Warning, reason: FailedCreate, message: quota}`},
			want:   []string{"FailedCreate: quota"}},
		{name: "no node", object: "Pod/a",
			status: `conditions: [{type: PodScheduled, status: "False", reason: Unschedulable, message: 0/3 nodes}]`,
			want:   []string{"Pod a: Unschedulable: 0/3 nodes"}},
		{name: "no image", object: "Pod/a", status: waits, want: []string{"Pod a: ImagePullBackOff: no", `!\u001b`}},
		{name: "another pod serves", object: "Pod/a", status: waits, ready: true, want: nothing},
		{name: "a container starts", object: "Pod/a",
			status: `containerStatuses: [{state: {waiting: {reason: ContainerCreating}}}]`, want: nothing},
		{name: "no load balancer", object: service, status: `{}`, events: []string{failed},
			want: []string{`Service g-envoy: SyncLoadBalancerFailed: mixed protocol"],"Problem":""`}},
		{name: "no address in the pool", object: service,
			status: `conditions: [{type: a.example/Satisfied, status: "False", reason: NoPool, message: none fits}]`,
			want:   []string{`NoPool: none fits"],"Problem":""`}},
		{name: "an outdated load balancer", object: service, status: working, events: []string{failed,
			`{type: Normal, reason: EnsuredLoadBalancer, lastTimestamp: "2026-01-01T00:00:01Z"}`,
			`{type: Normal, reason: EnsuringLoadBalancer, lastTimestamp: "2026-01-01T00:00:03Z"}`},
			want: []string{
				`"Problem":"Kubernetes reports for Service g-envoy: SyncLoadBalancerFailed: mixed protocol"`}},
		{name: "a load balancer that has recovered", object: service, status: working, events: []string{failed,
			`{type: Normal, reason: EnsuredLoadBalancer, eventTime: "2026-01-01T00:00:03.000001Z"}`}, want: nothing},
		{name: "the API server repairs its own records", object: service, status: `{}`, events: []string{failed,
			`{type: Warning, reason: ClusterIPNotAllocated, eventTime: "2026-01-01T00:00:03.000001Z"}`,
			`{type: Warning, reason: PortNotAllocated, eventTime: "2026-01-01T00:00:04.000001Z"}`},
			want: []string{"SyncLoadBalancerFailed: mixed protocol"}},
		{name: "a warning about something else", object: service, status: working,
			events: []string{`{type: Warning, reason: FailedToUpdateEndpointSlices}`}, want: nothing},
	} {
		t.Run(c.name, func(t *testing.T) {
			m, p := fleetWith(t, c.gateway)
			m.pod("a", "False", nil)
			if c.ready {
				m.pod("b", "True", nil)
			}
			m.status(c.object, parse(t, c.status, Object{}))
			kind, name, _ := strings.Cut(c.object, "/")
			for _, fields := range c.events {
				m.objects[fields] = parse(t, fields, parse(t, `{kind: Event, involvedObject: {kind: `+kind+`, name: `+
					name+`}, metadata: {namespace: "n", annotations: {`+AnnotationGateway+`: g}}}`, Object{}))
			}
			if got := m.round(p); slices.ContainsFunc(got, func(write string) bool { return write != "tell" }) {
				t.Errorf("%q", got)
			}
			holds(t, m.states["n/g"], c.want...)
		})
	}
}
