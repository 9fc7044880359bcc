package v1alpha1

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"
)

func spec(t *testing.T, text string) EnvoyFleetSpec {
	t.Helper()
	var s EnvoyFleetSpec
	if err := yaml.UnmarshalStrict([]byte(text), &s); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestMerge(t *testing.T) {
	for _, c := range []struct{ failure, base, over, want string }{
		{"class's wishes lost", `{replicas: 3, image: a}`, `{}`, `{replicas: 3, image: a}`},
		{"Gateway's wish not heard", `{replicas: 3, image: a}`, `{image: b}`, `{replicas: 3, image: b}`},
		{"replicas beside the class's autoscaling", `{autoscaling: {maxReplicas: 9}}`, `{replicas: 1}`,
			`{replicas: 1}`},
		{"autoscaling beside the class's replicas", `{replicas: 3}`, `{autoscaling: {maxReplicas: 9}}`,
			`{autoscaling: {maxReplicas: 9}}`},
		{"DaemonSet with the class's replicas", `{replicas: 3}`, `{kind: DaemonSet}`, `{kind: DaemonSet}`},
		{"zero taken for unset", `{replicas: 3}`, `{replicas: 0}`, `{replicas: 0}`},
		{"joined inside a field", `{service: {type: NodePort, annotations: {a: b}}}`, `{service: {type: ClusterIP}}`,
			`{service: {type: ClusterIP}}`},
	} {
		if diff := cmp.Diff(spec(t, c.want), Merge(spec(t, c.base), spec(t, c.over))); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", c.failure, diff)
		}
	}
}

// TestMergeKnowsEveryField: if Merge ignored a field, setting it in the EnvoyFleet of a Gateway would have no effect.
func TestMergeKnowsEveryField(t *testing.T) {
	fields := reflect.TypeFor[EnvoyFleetSpec]()
	for i := range fields.NumField() {
		var over EnvoyFleetSpec
		f := reflect.ValueOf(&over).Elem().Field(i)
		if f.Kind() == reflect.Slice {
			f.Set(reflect.MakeSlice(f.Type(), 1, 1))
		} else {
			f.Set(reflect.New(f.Type().Elem()))
		}
		if diff := cmp.Diff(over, Merge(EnvoyFleetSpec{}, over)); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", fields.Field(i).Name, diff)
		}
	}
}

// TestDeepCopyOfASpecSharesNothing covers the methods that are not generated.
func TestDeepCopyOfASpecSharesNothing(t *testing.T) {
	const text = `{replicas: 3, service: {annotations: {a: b}}}`
	f := &EnvoyFleet{Spec: spec(t, text)}
	c := f.DeepCopy()
	*c.Spec.Replicas, c.Spec.Service.Annotations["a"] = 0, ""
	if diff := cmp.Diff(spec(t, text), f.Spec); diff != "" {
		t.Error(diff)
	}
}

func TestValidate(t *testing.T) {
	for _, c := range []struct{ spec, want string }{
		{`{kind: StatefulSet}`, "write Deployment or DaemonSet"},
		{`{kind: DaemonSet, replicas: 2}`, "remove replicas"},
		{`{replicas: 1, autoscaling: {maxReplicas: 2}}`, "mutually exclusive"},
		{`{replicas: -1}`, "write 0 or more"},
		{`{concurrency: 0}`, "write 1 to 1024"},
		{`{admin: Yes please}`, "write On or Off"},
		{`{routeMetrics: {limit: 0}}`, "write 1 to 100000"},
		{`{scopedRoutes: Always}`, "write Auto, On or Off"},
		{`{autoscaling: {minReplicas: 3, maxReplicas: 2}}`, "not below minReplicas"},
		{`{autoscaling: {maxReplicas: 2, targetCPUUtilization: 0}}`, "percentage above 0"},
		{`{service: {type: ExternalName}}`, "write LoadBalancer, NodePort or ClusterIP"},
		{`{accessLog: {type: Syslog}}`, "write Text, JSON, OTLP or Off"},
		{`{accessLog: {type: OTLP}}`, "write host:port"},
		{`{accessLog: {type: Text, collector: "a:1"}}`, "is for type OTLP"},
		{`{accessLog: {type: JSON, format: x}}`, "is for type Text"},
		{`{accessLog: {type: Text, fields: {a: b}}}`, "are for types JSON and OTLP"},
		{`{drain: {delay: -1s}}`, "write 0s to 24h"},
		{`{allowed: {addresses: [192.0.2.1]}}`, "write a CIDR such as 192.0.2.0/24"},
		{`{allowed: {annotations: ["*"]}}`, "write example.com/key, or example.com/*"},
		{`{allowed: {labels: ["*.example"]}}`, "write key, example.com/key, or example.com/*"},
		{`{clientIPDetection: {}}`, "set one of numTrustedHops and trustedCIDRs"},
		{`{clientIPDetection: {xForwardedFor: {numTrustedHops: 1, trustedCIDRs: [10.0.0.0/8]}}}`,
			"set one of numTrustedHops and trustedCIDRs"},
		{`{clientIPDetection: {xForwardedFor: {numTrustedHops: 0}}}`, "write 1 to 100"},
		{`{clientIPDetection: {xForwardedFor: {trustedCIDRs: [10.0.0.1]}}}`, "write it like 10.0.0.0/8"},
		{`{path: {escapedSlashesAction: Keep}}`, "KeepUnchanged or RejectRequest"},
		{`{headers: {withUnderscoresAction: Drop}}`, "write DropHeader, RejectRequest or Allow"},
		{`{clientIPDetection: {header: {name: X-Real-IP}}}`, "list the addresses of the proxies"},
		{`{clientIPDetection: {header: {name: "a'b", trustedCIDRs: [10.0.0.0/8]}}}`, "name a header with one address"},
		{`{clientIPDetection: {header: {name: X-Forwarded-For, trustedCIDRs: [10.0.0.0/8]}}}`, "or use xForwardedFor"},
		{`{clientIPDetection: {header: {name: a}, xForwardedFor: {numTrustedHops: 1}}}`, "remove one"},
		{`{service: {name: a.b}}`, "with a letter first"},
		{`{service: {type: ClusterIP, nodePorts: [{port: 80, nodePort: 30080}]}}`, "set type to NodePort"},
		{`{service: {nodePorts: [{port: 80, nodePort: 30080}, {port: 81, nodePort: 30080}]}}`, "repeats a port"},
		{`{service: {loadBalancerSourceRanges: []}}`, "would admit everybody"},
		{`{service: {loadBalancerSourceRanges: [10.0.0.1]}}`, "write it like 10.0.0.0/8"},
		{`{service: {type: NodePort, loadBalancerSourceRanges: [10.0.0.0/8]}}`, "restricts only a load balancer"},
		{`{service: {loadBalancerSourceRanges: [10.0.0.0/8]}, pod: {hostPorts: [{port: 80, hostPort: 80}]}}`,
			"restricts only a load balancer"},
		{`{pod: {hostPorts: [{port: 80, hostPort: 80, protocol: SCTP}]}}`, "write TCP or UDP"},
		{`{pod: {annotations: {fleetgate.io/gateway: other}}}`, "invalid or reserved"},
		{`{pod: {labels: {fleetgate.io/fleet: other}}}`, "spec.pod.labels: fleetgate.io/fleet is reserved"},
		{`{pod: {labels: {pod-template-hash: a}}}`, "is reserved"},
		{`{pod: {labels: {"a b": c}}}`, "write a key such as"},
		{`{service: {labels: {app.kubernetes.io/managed-by: Helm}}}`, "is reserved"},
		{`{service: {labels: {pool: "a b"}}}`, `spec.service.labels: pool has the value "a b"`},
		{`{pod: {serviceAccountName: other/account}}`, "without a namespace"},
		{`{connectionLimit: 0}`, "write 1 or more"},
		{`{imagePullSecrets: [{name: other/secret}]}`, "without a namespace"},
		{`{minReadySeconds: 600}`, "write 0 to 300"},
		{`{service: {loadBalancerIP: 192.0.2.1}}`, "write On or Off"},
		{`{service: {ipFamilies: [IPv6, IPv6]}}`, "write IPv4, IPv6 or both"},
		{`{service: {ipFamilies: [IPv4, IPv6]}}`, "set ipFamilyPolicy"},
		{`{service: {ipFamilies: [IPv6], ipFamilyPolicy: PreferDualStack}}`, "list both, or none"},
		{`{service: {ipFamilyPolicy: DualStack}}`, "write SingleStack"},
	} {
		if err := spec(t, c.spec).Validate(); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.spec, err, c.want)
		}
	}
}

func TestRangesThatAreNamedTwiceAreOne(t *testing.T) {
	x := XForwardedFor{TrustedCIDRs: []string{"10.0.0.0/8", "192.0.2.0/24", "10.1.2.3/8", "10.0.0.0/16"}}
	got, err := x.Prefixes()
	if want := "[10.0.0.0/8 192.0.2.0/24 10.0.0.0/16]"; err != nil || fmt.Sprint(got) != want {
		t.Errorf("%v, %v; want %s", got, err, want)
	}
}
