package assemble_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"math/big"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	inferencev1 "sigs.k8s.io/gateway-api-inference-extension/api/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
	"sigs.k8s.io/yaml"

	fleetv1 "github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

const controller = "fleetgate.io/gatewayclass-controller"

// site takes Kubernetes objects through a compiler for each member cluster into assembly, as a replica does.
type site struct {
	limits    translate.Limits
	compilers map[string]*translate.Compiler
	state     *assemble.State
	index     uint64
	versions  map[resourceID]string // what the proxies have
}

type resourceID struct {
	fleet, name string
	kind        resource.Type
}

// object is a change of an object in a member cluster.
type object struct {
	cluster string
	event.Event
}

// cost is what one step takes. Its fields are indexed like costNames.
type cost [5]float64

const (
	bytesSent = iota
	bytesAllocated
	allocations
	recordsWritten
	statusesComputed
)

var costNames = [len(cost{})]string{"bytes sent", "bytes allocated", "allocations", "records written",
	"statuses computed"}

func newSite(limits translate.Limits, certificates int) *site {
	return &site{limits: limits, compilers: map[string]*translate.Compiler{}, versions: map[resourceID]string{},
		state: assemble.New(assemble.Config{ControllerNames: []string{controller}, MaxCertificates: certificates})}
}

func (s *site) compiler(cluster string) *translate.Compiler {
	if s.compilers[cluster] == nil {
		s.compilers[cluster] = translate.New(translate.Config{Cluster: cluster, ControllerNames: []string{controller},
			Owns: func(string) bool { return true }, MayGoOn: func() bool { return true }, Limits: s.limits,
			Seal: func(plain, _ []byte) ([]byte, error) { return plain, nil }, Version: record.Hash})
	}
	return s.compilers[cluster]
}

// step is the result of applying some objects.
type step struct {
	records  int
	delta    assemble.Delta
	statuses []any
}

// apply compiles and assembles objects, and computes the statuses that this marks.
func (s *site) apply(objects []object) step {
	s.index++
	events := map[string][]event.Event{}
	for _, o := range objects {
		events[o.cluster] = append(events[o.cluster], o.Event)
	}
	var changes []assemble.Change
	for cluster, own := range events {
		out := s.compiler(cluster).Apply(own)
		for _, p := range out.Puts {
			changes = append(changes,
				assemble.Change{Key: p.Key, Cur: &assemble.Content{Content: p.Content(), Index: s.index}})
		}
		for _, k := range out.Deletes {
			changes = append(changes, assemble.Change{Key: k})
		}
	}
	slices.SortFunc(changes, func(a, b assemble.Change) int { return a.Key.Compare(b.Key) })
	out := step{records: len(changes), delta: s.state.Apply(changes)}
	for _, k := range out.delta.Status {
		if status, ok := s.status(k); ok {
			out.statuses = append(out.statuses, status)
		}
	}
	return out
}

func (s *site) status(k record.Key) (any, bool) {
	switch k.Kind {
	case record.KindClass:
		return s.state.ClassStatus(k)
	case record.KindGateway:
		return s.state.GatewayStatus(k)
	case record.KindListenerSet:
		return s.state.ListenerSetStatus(k)
	case record.KindRoute:
		return s.state.RouteStatus(k)
	case record.KindPolicy:
		return s.state.PolicyStatus(k)
	case record.KindExport:
		return s.state.ExportStatus(k)
	}
	return nil, false
}

// measure applies objects and returns the cost. It fails if something is not served, because that would be cheap.
func (s *site) measure(t testing.TB, objects []object) cost {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	done := s.apply(objects)
	runtime.ReadMemStats(&after)
	if all := done.complaints(); len(all) > 0 {
		t.Fatalf("%d complaints, the first: %s", len(all), all[0])
	}
	return cost{
		bytesSent:        float64(s.send(done.delta)),
		bytesAllocated:   float64(after.TotalAlloc - before.TotalAlloc),
		allocations:      float64(after.Mallocs - before.Mallocs),
		recordsWritten:   float64(done.records),
		statusesComputed: float64(len(done.delta.Status)),
	}
}

// send returns the names and bytes of the resources whose version changed, in all forms and once for each fleet.
func (s *site) send(d assemble.Delta) (size int) {
	for _, f := range d.Fleets {
		if f.Gone {
			size += len(f.Fleet)
			maps.DeleteFunc(s.versions, func(id resourceID, _ string) bool { return id.fleet == f.Fleet })
		}
		for _, r := range f.Resources {
			id := resourceID{f.Fleet, r.Name, r.Type}
			if version, known := s.versions[id]; known && version == r.Version && r.Bytes != nil {
				continue
			}
			size += len(r.Name)
			for _, piece := range r.Bytes {
				size += len(piece)
			}
			s.versions[id] = r.Version
			if r.Bytes == nil {
				delete(s.versions, id)
			}
		}
	}
	return size
}

// complaints returns everything in a step that says that an object is not in effect.
func (s step) complaints() (out []string) {
	for _, u := range slices.Concat(s.delta.Unusable, s.delta.Unreadable) {
		out = append(out, fmt.Sprint(u))
	}
	for _, status := range s.statuses {
		conditions, used := conditionsOf(status)
		for _, c := range conditions {
			if c.Status != metav1.ConditionTrue && !strings.HasPrefix(c.Type, "Conflict") {
				out = append(out, c.Message)
			}
		}
		if !used {
			out = append(out, fmt.Sprintf("not in use: %+v", status))
		}
	}
	return out
}

// conditionsOf returns all conditions of a status, and whether a route or a policy is in use by a Gateway.
func conditionsOf(status any) (out []metav1.Condition, used bool) {
	switch s := status.(type) {
	case assemble.GatewayStatus:
		for _, l := range s.Listeners {
			out = append(out, l.Conditions...)
		}
		return append(out, s.Conditions...), true
	case assemble.ListenerSetStatus:
		for _, l := range s.Listeners {
			out = append(out, l.Conditions...)
		}
		return append(out, s.Conditions...), true
	case assemble.RouteStatus:
		for _, p := range s.Parents {
			out, used = append(out, p.Conditions...), used || (p.Attached || p.Overruled != "") && p.Pending == ""
		}
		return out, used
	case assemble.PolicyStatus:
		return s.Conditions, len(s.Ancestors) > 0
	case assemble.ExportStatus:
		return s.Conditions, true
	}
	return nil, true
}

// A template is an object in YAML, with these variables. Its field "cluster" names its cluster, by default "home".
//
//	$N          the number of an item, with five digits
//	$PORT, $IP  a port and an address that only this item has
//	$V          a version, from 1 to 9
//	$CRT, $KEY  that version of a certificate for t$N.example.com, and its key
type template = string

// inJSON caches templates, because reading YAML would take most of the time.
var inJSON = map[template]string{}

// objectsOf returns the objects of one item in one version.
func objectsOf(t testing.TB, item, version int, templates ...template) (out []object) {
	t.Helper()
	for _, text := range templates {
		if inJSON[text] == "" {
			inJSON[text] = string(must(yaml.YAMLToJSON([]byte(text))))
		}
		filled := []byte(fill(inJSON[text], item, version))
		var head struct{ Kind, Cluster string }
		head.Cluster = "home"
		if err := json.Unmarshal(filled, &head); err != nil {
			t.Fatalf("%v in %s", err, filled)
		}
		o := kinds[head.Kind]()
		if err := json.Unmarshal(filled, o); err != nil {
			t.Fatalf("%v in %s", err, filled)
		}
		o.SetGeneration(int64(version))
		o.SetCreationTimestamp(metav1.Unix(int64(1e9+item), 0))
		out = append(out, object{head.Cluster, event.Of(o)})
	}
	return out
}

func fill(text string, item, version int) string {
	number := fmt.Sprintf("%05d", item)
	if strings.Contains(text, "$CRT") {
		text = strings.ReplaceAll(text, "$CRT", certificate("t"+number+".example.com", version))
		text = strings.ReplaceAll(text, "$KEY", encoded("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key))))
	}
	text = strings.ReplaceAll(text, "$N", number)
	text = strings.ReplaceAll(text, "$V", strconv.Itoa(version))
	text = strings.ReplaceAll(text, `"$PORT"`, strconv.Itoa(20000+item))
	return strings.ReplaceAll(text, "$IP", fmt.Sprintf("10.%d.%d.%d", 100+item/10000, 100+item/100%100, 100+item%100))
}

// deleted returns the deletions of objects.
func deleted(objects []object) []object {
	out := slices.Clone(objects)
	for i := range out {
		out[i].Object = nil
	}
	return out
}

var kinds = map[string]func() event.Object{
	"AccessPolicy":          func() event.Object { return &policyv1.AccessPolicy{} },
	"TrafficPolicy":         func() event.Object { return &policyv1.TrafficPolicy{} },
	"BackendTLSPolicy":      func() event.Object { return &gatewayv1.BackendTLSPolicy{} },
	"EndpointSlice":         func() event.Object { return &discoveryv1.EndpointSlice{} },
	"EnvoyFleet":            func() event.Object { return &fleetv1.EnvoyFleet{} },
	"Gateway":               func() event.Object { return &gatewayv1.Gateway{} },
	"GatewayClass":          func() event.Object { return &gatewayv1.GatewayClass{} },
	"HTTPRoute":             func() event.Object { return &gatewayv1.HTTPRoute{} },
	"InferencePool":         func() event.Object { return &inferencev1.InferencePool{} },
	"ListenerSet":           func() event.Object { return &gatewayv1.ListenerSet{} },
	"Namespace":             func() event.Object { return &corev1.Namespace{} },
	"ReferenceGrant":        func() event.Object { return &gatewayv1.ReferenceGrant{} },
	"Secret":                func() event.Object { return &corev1.Secret{} },
	"Service":               func() event.Object { return &corev1.Service{} },
	"ServiceExport":         func() event.Object { return &mcsv1beta1.ServiceExport{} },
	"TCPRoute":              func() event.Object { return &gatewayv1.TCPRoute{} },
	"TLSRoute":              func() event.Object { return &gatewayv1.TLSRoute{} },
	"XBackend":              func() event.Object { return &gatewayxv1alpha1.XBackend{} },
	"XBackendTrafficPolicy": func() event.Object { return &gatewayxv1alpha1.XBackendTrafficPolicy{} },
	"XTelemetryPolicy":      func() event.Object { return &gatewayxv1alpha1.XTelemetryPolicy{} },
}

var key = must(ecdsa.ParseRawPrivateKey(elliptic.P256(), []byte("a fixed key for tests, 32 bytes.")))

// certificate returns a certificate as the data of a Secret. Without a source of randomness, signatures are constant.
func certificate(host string, serial int) string {
	c := &x509.Certificate{SerialNumber: big.NewInt(int64(serial)), DNSNames: []string{host},
		NotBefore: time.Unix(0, 0), NotAfter: time.Unix(1<<32, 0)}
	return encoded("CERTIFICATE", must(x509.CreateCertificate(nil, c, c, key.Public(), key)))
}

func encoded(kind string, der []byte) string {
	return base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
