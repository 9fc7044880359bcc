package schema

import (
	"cmp"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file has the installation in which the generator of mistakes makes its edits, and the requests that it sends.

var tenants = []string{"alpha", "beta"}

// home is the namespace of global policies and of east-west Gateways.
const home = translate.SystemNamespace

// allCRDs is the experimental channel with all of Fleetgate's own CRDs, and that of InferencePool.
var allCRDs = sync.OnceValues(func() (channel, error) {
	out, err := experimental()
	files, _ := filepath.Glob("../../../deploy/crds/fleetgate.io_*.yaml") // the pattern is valid
	files = append(files, "../../../deploy/experimental/inference.networking.k8s.io_inferencepools.yaml")
	out = maps.Clone(out)
	for i := 0; err == nil && i < len(files); i++ {
		crd, unread := readCRD(files[i])
		if err = unread; err == nil {
			out[crd.Spec.Names.Kind], err = define(crd)
		}
	}
	return out, err
})

// manifest is an object as an API server stores it. It is never modified.
type manifest struct {
	event.Ref
	fields map[string]any
	text   string       // fields as JSON
	object event.Object // nil = Fleetgate cannot decode it
	route  func() (route, bool)
}

// store returns a manifest with its defaults, or why the API server refuses it. It keeps fields.
func (c channel) store(fields map[string]any) (*manifest, error) {
	u := unstructured.Unstructured{Object: fields}
	m := &manifest{Ref: event.Ref{Kind: u.GetKind(), Namespace: u.GetNamespace(), Name: u.GetName()}, fields: fields}
	if d := c[m.Kind]; d != nil {
		if err := d.validate(fields); err != nil {
			return nil, err
		}
		delete(fields, "status") // only its defaults
	}
	m.route = sync.OnceValues(func() (route, bool) { return routeOf(m) })
	text, err := json.Marshal(fields)
	if object := kinds.Named(m.Kind).New(); err == nil && event.Decode(text, object) == nil {
		m.object = object
	}
	m.text = string(text)
	return m, err
}

func (m *manifest) copy() map[string]any { return runtime.DeepCopyJSON(m.fields) }

// installation is a set of objects. It is never modified.
type installation map[event.Ref]*manifest

// with returns the installation with one object replaced; nil deletes it.
func (in installation) with(ref event.Ref, m *manifest) installation {
	out := maps.Clone(in)
	out[ref] = m
	if m == nil {
		delete(out, ref)
	}
	return out
}

func (in installation) sorted() []*manifest {
	return slices.SortedFunc(maps.Values(in), func(a, b *manifest) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
}

func (in installation) String() (out string) {
	for _, m := range in.sorted() {
		if m.fields["apiVersion"] != nil { // the others have no CRD, and are always the same
			out += "---\n" + toYAML(m.fields)
		} else {
			out += "--- # " + m.String() + "\n"
		}
	}
	return out
}

// equipment is what each namespace has besides its routes and policies.
const equipment = `
{kind: Secret, metadata: {name: tls}, type: kubernetes.io/tls, data: {tls.crt: %[1]s, tls.key: %[2]s}}
---
{kind: Secret, metadata: {name: users}, data: {auth: YWxpY2U6e1NIQX1XNnBoNU1tNVB6OEdnaVVMYlBnekczN21qOWc9}}
---
{kind: ConfigMap, metadata: {name: authority}, data: {ca.crt: %[3]q}}
---
{kind: ConfigMap, metadata: {name: keys}, data: {jwks: %[4]q}}
`

// issuerKeys is the key set of the tenants' issuer, and memberToken a token that it has signed.
var issuerKeys, memberToken = func() (keys, token string) {
	key, encode := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), base64.RawURLEncoding.EncodeToString
	token = encode([]byte(`{"alg":"EdDSA"}`)) + "." +
		encode([]byte(`{"iss":"https://login.example.com","sub":"alice","exp":4102444800}`))
	return `{"keys":[{"kty":"OKP","crv":"Ed25519","x":"` + encode(key.Public().(ed25519.PublicKey)) + `"}]}`,
		token + "." + encode(ed25519.Sign(key, []byte(token)))
}()

const service = `---
{kind: Service, metadata: {name: %[1]s}, spec: {ports: [{port: 80, protocol: TCP}]}}
---
{kind: EndpointSlice, metadata: {name: %[1]s, labels: {kubernetes.io/service-name: %[1]s}}, addressType: IPv4,
  ports: [{port: %[2]d}], endpoints: [{addresses: [127.0.0.1]}]}
`

// poolPods has the pods of the pool model, and its picker, which has none.
const poolPods = `---
{kind: Service, metadata: {name: picker}, spec: {ports: [{port: 80, protocol: TCP}]}}
---
{kind: EndpointSlice, metadata: {name: model, labels: {fleetgate.io/inferencepool: model}}, addressType: IPv4,
  ports: [{port: %d}], endpoints: [{addresses: [127.0.0.1]}]}
`

var founded = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// install returns the working installation, with all its backends at a port. Each object is older than the next.
func install(c channel, backend int) (installation, error) {
	pair := certificates()["p384"]
	encoded, _ := json.Marshal([][]byte{pair.chain, pair.key}) // in base64
	parts := strings.Split(strings.Trim(string(encoded), "[]"), ",")
	common := fmt.Sprintf(equipment, parts[0], parts[1], pair.chain, issuerKeys) +
		fmt.Sprintf(service, "web", backend) + fmt.Sprintf(service, "auth", backend) +
		fmt.Sprintf(poolPods, backend)
	out := installation{}
	err := out.add(c, "", "{kind: GatewayClass, metadata: {name: ours}, spec: {controllerName: "+controller+
		", parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: class, namespace: "+home+"}}}")
	for _, namespace := range append([]string{"infra", home}, tenants...) {
		file, label, has := "tenant", `, tenant: "true"`, common+"---\n"
		switch namespace {
		case "infra":
			file, label = "installation", ""
		case home:
			file, label, has = "system", "", ""
		}
		text, unread := os.ReadFile("testdata/" + file + ".yaml")
		if err = cmp.Or(err, unread); err == nil {
			err = cmp.Or(out.add(c, "", fmt.Sprintf(
				"{kind: Namespace, metadata: {name: %[1]s, labels: {kubernetes.io/metadata.name: %[1]s%s}}}", namespace,
				label)), out.add(c, namespace, has+strings.ReplaceAll(string(text), "TENANT", namespace)))
		}
	}
	return out, err
}

func (in installation) add(c channel, namespace, documents string) error {
	for text := range strings.SplitSeq(documents, "---\n") {
		var u unstructured.Unstructured
		if err := utilyaml.Unmarshal([]byte(text), &u.Object); err != nil {
			return fmt.Errorf("%w in\n%s", err, text)
		}
		u.SetNamespace(namespace)
		u.SetGeneration(1)
		setCreated(u.Object, founded.Add(time.Duration(len(in))*time.Minute))
		m, err := c.store(u.Object)
		if err != nil || m.object == nil {
			return fmt.Errorf("invalid or unreadable: %v in\n%s", err, text)
		}
		in[m.Ref] = m
	}
	return nil
}

func setCreated(fields map[string]any, at time.Time) {
	fields["metadata"].(map[string]any)["creationTimestamp"] = at.Format(time.RFC3339)
}

// The addresses of a client that connects directly, and of the balancer that forwards the requests of others.
var stranger, balancer = netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("127.0.0.2")

// addressHeader is the header in which the balancer names the client, besides X-Forwarded-For.
const addressHeader = "x-client-address"

// request is one that a client sends. No client has a certificate.
type request struct {
	explain.Probe
	owner     string     // the namespace whose hostname it is for
	forwarded netip.Addr // the client for which the balancer sends it; invalid = the stranger sends it
	member    bool       // the client has a token, which gives it few rights
}

func (r request) String() string {
	return strings.ReplaceAll(fmt.Sprint(r.URL, r.sent().Header), memberToken, "TOKEN")
}

// sent returns the request with the headers that identify its client.
func (r request) sent() explain.Probe {
	p := r.Probe
	if r.forwarded.IsValid() {
		p.Header = append(slices.Clip(p.Header), "x-forwarded-for: "+r.forwarded.String(),
			addressHeader+": "+r.forwarded.String())
	}
	if r.member {
		p.Header = append(slices.Clip(p.Header), "authorization: Bearer "+memberToken)
	}
	return p
}

func (r request) port() string {
	return cmp.Or(r.URL.Port(), map[string]string{"http": "80", "https": "443"}[r.URL.Scheme])
}

// requests go to each restriction of the installation, and to its neighbours.
var requests = func() (out []request) {
	addAs := func(client request, owner string, lines ...string) {
		for _, line := range lines {
			address, header, _ := strings.Cut(strings.ReplaceAll(line, "TENANT", owner), " ")
			u, _ := url.Parse(address)
			r := request{explain.Probe{URL: u, Method: "GET", From: stranger}, owner, client.forwarded, client.member}
			if r.forwarded.IsValid() {
				r.From = balancer
			}
			if header != "" {
				r.Header = []string{header}
			}
			if strings.Contains(header, "grpc") {
				r.Method = "POST"
			}
			out = append(out, r)
		}
	}
	add := func(owner string, lines ...string) { addAs(request{}, owner, lines...) }
	from := func(address string, member bool) request {
		return request{forwarded: netip.MustParseAddr(address), member: member}
	}
	addAs(from("203.0.113.7", false), "infra", "https://www.example.com/", "http://www.example.com:8080/")
	add("infra", "https://www.example.com/actuator/env")
	add("infra", "https://www.example.com/", "https://admin.example.com/", "http://admin.example.com/",
		"http://www.example.com:8080/", "http://admin.example.com:8080/", "https://machines.example.com:9443/",
		"https://www.example.com:9443/", "tcp://db.example.com:5432/")
	for _, tenant := range tenants {
		add(tenant, "https://TENANT.example.com/", "https://TENANT.example.com/admin/users",
			"https://TENANT.example.com/reports/1", "https://TENANT.example.com/api x-one: v1",
			"https://TENANT.example.com/metrics", "https://TENANT.example.com/?debug=1",
			"https://TENANT.example.com:8443/", "https://TENANT.example.com:8443/admin",
			"https://private.TENANT.example.com/", "https://db.TENANT.example.com:9443/",
			"https://shop.TENANT.example.com/", "https://shop.TENANT.example.com/internal",
			"http://shop.TENANT.example.com:8080/internal",
			"https://rpc.TENANT.example.com/shop.Cart/Add content-type: application/grpc",
			"https://rpc.TENANT.example.com/shop.Admin/Drop content-type: application/grpc",
			"https://rpc.TENANT.example.com/shop.Admin/Drop content-type: application/grpc-web+proto",
			"https://TENANT.example.com/reports/health", "https://TENANT.example.com/search")
		addAs(from("203.0.113.7", false), tenant, "https://TENANT.example.com/")
		addAs(from("198.51.100.9", false), tenant, "https://shop.TENANT.example.com/internal")
		addAs(from("198.51.100.9", true), tenant, "https://TENANT.example.com/reports/1")
		addAs(from("192.0.2.9", true), tenant, "https://TENANT.example.com/reports/1",
			"https://TENANT.example.com/reports/2", "https://shop.TENANT.example.com/internal")
	}
	return out
}()

var edge = record.Key{Cluster: "c1", Namespace: "infra", Kind: record.KindGateway, Name: "edge"}

// replica compiles and assembles an installation, and keeps the previous content of each record, as the store does.
type replica struct {
	compiler *translate.Compiler
	state    *assemble.State
	records  map[record.Key]assemble.Change
	index    uint64
	serve    func(assemble.Delta) // nil = there are no proxies
}

func newReplica() *replica {
	r := &replica{state: newWorld().state, records: map[record.Key]assemble.Change{}}
	config := compilerConfig()
	config.Committed = func(k record.Key) []byte { return deref(r.records[k].Cur).Payload }
	r.compiler = translate.New(config)
	return r
}

func eventsOf(all ...*manifest) (out []event.Event) {
	for _, m := range all {
		out = append(out, eventOf(m.Kind, m.object, false))
	}
	return out
}

// eventFor returns the event that gives an object the state that it has in an installation.
func (in installation) eventFor(ref event.Ref) event.Event {
	if m := in[ref]; m != nil {
		return eventsOf(m)[0]
	}
	return event.Event{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name}
}

// apply compiles and commits events, and returns the changes of records.
func (r *replica) apply(events ...event.Event) ([]assemble.Change, error) {
	out := r.compiler.Apply(events)
	if len(out.Quarantined) > 0 {
		return nil, fmt.Errorf("the compiler panics on %v", out.Quarantined)
	}
	if err := rollOut(&out); err != nil {
		return nil, err
	}
	var changes []assemble.Change
	for _, p := range out.Puts {
		changes = append(changes, assemble.Change{Key: p.Key, Prev: r.records[p.Key].Cur,
			Cur: &assemble.Content{Content: p.Content(), Index: r.index + 1}})
	}
	for _, k := range out.Deletes {
		changes = append(changes, assemble.Change{Key: k})
	}
	return changes, r.commit(changes)
}

// rollOut adds the finished rollouts of global policies, as the leader does. An invalid version changes none.
func rollOut(out *translate.Output) error {
	rolloutOf := func(k record.Key) (record.Key, bool) {
		name, ok := strings.CutPrefix(k.Name, record.AccessPolicy+"/")
		return record.Key{Kind: record.KindGlobal, Name: name}, ok && k.Kind == record.KindPolicy && k.Namespace == home
	}
	for _, k := range out.Deletes {
		if rollout, ok := rolloutOf(k); ok {
			out.Deletes = append(out.Deletes, rollout)
		}
	}
	for _, put := range out.Puts {
		var p record.Policy
		rollout, ok := rolloutOf(put.Key)
		switch {
		case !ok || record.Unmarshal(put.Payload, &p) != nil:
		case slices.ContainsFunc(p.Problems, func(q record.Problem) bool { return q.Condition == "Accepted" }):
		case p.Global == nil && len(p.Targets) > 0:
			out.Deletes = append(out.Deletes, rollout)
		case deref(p.Global).ID != "":
			payload, err := record.Marshal(record.GlobalRollout{Source: put.Key, Newest: *p.Global})
			if err != nil {
				return err
			}
			out.Puts = append(out.Puts, translate.Put{Key: rollout, Payload: payload})
		}
	}
	return nil
}

func (r *replica) commit(changes []assemble.Change) error {
	r.index++
	for _, c := range changes {
		r.records[c.Key] = c
		if c.Cur == nil {
			delete(r.records, c.Key)
		}
	}
	delta := r.state.Apply(changes)
	if len(delta.Unusable) > 0 {
		return fmt.Errorf("assembly panics on %v", delta.Unusable)
	}
	if r.serve != nil {
		r.serve(delta)
	}
	return nil
}

// answer is what explain says about a request.
type answer struct {
	text string
	open bool   // the client reaches a backend
	by   string // the namespace of the route, "" = none
}

func (r *replica) explain() ([]answer, error) {
	tracer, out := explain.NewTracer(r.state), make([]answer, len(requests))
	for i, q := range requests {
		a, err := tracer.Trace(edge, q.sent())
		if err != nil {
			return nil, fmt.Errorf("%v: %w", q, err)
		}
		checked := slices.ContainsFunc(a.Requires, func(r explain.Requirement) bool {
			return r != explain.WithinLimits && r != explain.ProxyProtocol && (r != explain.Credentials || !q.member)
		})
		out[i] = answer{a.Route + ": " + a.String(), !checked && slices.ContainsFunc(a.Outcomes,
			func(o explain.Outcome) bool { return o.Action == explain.Forward }), a.Object.Namespace}
	}
	return out, nil
}
