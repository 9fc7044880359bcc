// Package translation compiles manifests as replicas do, but without a server. It shows the status that each object
// would get, and the resources that Envoys would get.
package translation

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// Translation is the output of `fleetgate translate`: what manifests compile to, and the status that they would get.
type Translation struct {
	APIVersion   string        `json:"apiVersion"`
	Kind         string        `json:"kind"` // Translation
	Problems     []api.Problem `json:"problems"`
	Classes      []Class       `json:"classes"`
	Gateways     []Gateway     `json:"gateways"`
	ListenerSets []ListenerSet `json:"listenerSets"`
	Routes       []Route       `json:"routes"`
	Policies     []Policy      `json:"policies"`
	Exports      []Export      `json:"exports,omitempty"`
	Fleets       []Fleet       `json:"fleets"`

	// Findings are what no condition shows, such as a certificate that has expired at the time of the translation.
	Findings []api.Finding `json:"findings,omitempty"`

	Unchecked    []Unchecked `json:"unchecked,omitempty"`
	Skipped      Skipped     `json:"skipped,omitzero"`
	Experimental []string    `json:"experimental,omitempty"` // objects that need the experimental channel's CRDs

	lacking []string // missing objects that Config.Assume could name
}

// Class is a GatewayClass.
type Class struct {
	Name       string          `json:"name"`
	Conditions []api.Condition `json:"conditions"`
}

// Gateway is a Gateway.
type Gateway struct {
	Namespace  string          `json:"namespace"`
	Name       string          `json:"name"`
	Conditions []api.Condition `json:"conditions"`
	Listeners  []api.Listener  `json:"listeners"`
}

// ListenerSet is a ListenerSet.
type ListenerSet struct {
	Namespace  string          `json:"namespace"`
	Name       string          `json:"name"`
	Gateway    string          `json:"gateway"` // namespace/name
	Conditions []api.Condition `json:"conditions"`
	Listeners  []api.Listener  `json:"listeners"`
}

// Policy is a policy or an XBackend.
type Policy struct {
	Kind       string          `json:"kind"`
	Namespace  string          `json:"namespace"`
	Name       string          `json:"name"`
	Ancestors  []string        `json:"ancestors"`  // namespace/name of the Gateways that serve its targets
	Conditions []api.Condition `json:"conditions"` // if they differ: those of the first ancestor with a problem
}

// Export is a ServiceExport.
type Export struct {
	Namespace  string          `json:"namespace"`
	Name       string          `json:"name"`
	Conditions []api.Condition `json:"conditions"`
}

// Route is a route of any kind.
type Route struct {
	Kind           string       `json:"kind"`
	Namespace      string       `json:"namespace"`
	Name           string       `json:"name"`
	Parents        []api.Parent `json:"parents"`
	MissingParents []string     `json:"missingParents,omitempty"`
}

// Fleet contains what the Envoys of one Gateway would get.
type Fleet struct {
	Name      string     `json:"name"`
	Resources []Resource `json:"resources"`
}

// Resource is an Envoy resource. Secrets are listed, but their content is never printed.
type Resource struct {
	TypeURL  string          `json:"typeURL"`
	Name     string          `json:"name"`
	Version  string          `json:"version"`
	Resource json.RawMessage `json:"resource,omitempty"`
}

// Config describes the installation for which manifests are translated.
type Config struct {
	Cluster         string   // name of the member cluster that consists of the manifests
	ControllerNames []string // controllerNames of the GatewayClasses that Fleetgate implements
	ListenAddress   string   // address that Envoy's listeners bind

	Namespace string   // of objects that name none; "" = default
	Classes   []string // GatewayClasses that are installed elsewhere: NAME for Fleetgate's, or NAME=CONTROLLER
	Assume    []string // patterns KIND/NAMESPACE/NAME of objects that exist although the manifests lack them
}

// New compiles and assembles the objects in files, a map from file names to contents.
func New(files map[string][]byte, c Config) (*Translation, error) {
	named := gitops.Files{}
	for name, data := range files {
		named[name] = gitops.File{Data: data}
	}
	return Of(named, c)
}

// Of is New for files that may have been found in directories.
func Of(files gitops.Files, c Config) (*Translation, error) {
	out, state, err := compile(files, c)
	if err != nil {
		return nil, err
	}
	return out, out.resources(state)
}

// Statuses is Of without the Fleets, which take long to print.
func Statuses(files gitops.Files, c Config) (*Translation, error) {
	out, _, err := compile(files, c)
	return out, err
}

func compile(files gitops.Files, c Config) (*Translation, *assemble.State, error) {
	in, err := newInputs(files.Load(c.Namespace), c)
	if err != nil {
		return nil, nil, err
	}
	out := &Translation{APIVersion: api.Version, Kind: "Translation", Problems: []api.Problem{},
		Skipped: Skipped{Files: in.SkippedFiles, Charts: in.Charts}}
	if len(in.SkippedKinds) > 0 {
		out.Skipped.Kinds = in.SkippedKinds
	}
	for _, ref := range in.Experimental {
		out.Experimental = append(out.Experimental, ref.String())
	}
	state := assembled(in.all(), c)
	out.statuses(state, c.Cluster, in.Objects)
	out.Exports = slices.DeleteFunc(out.Exports, func(e Export) bool {
		return in.standIns[member.Ref{Kind: "ServiceExport", Namespace: e.Namespace, Name: e.Name}] != nil
	})
	out.Policies = slices.DeleteFunc(out.Policies, func(p Policy) bool {
		return in.standIns[member.Ref{Kind: p.Kind, Namespace: p.Namespace, Name: p.Name}] != nil
	})
	out.Findings = append(certificateFindings(state, in, time.Now()), hostnames.RuleFindings(state, state.Routes())...)
	for _, k := range state.Policies() { // The fleets count as new, so only their parameters can hide addresses.
		out.Findings = append(out.Findings, problems.HiddenAddresses(state, k,
			func(fleet string) bool { return problems.AsksForClusterTraffic(state, fleet) })...)
	}
	for _, p := range out.audit(in) {
		out.Problems = append(out.Problems, api.Problem{Cluster: c.Cluster, File: p.File, Document: p.Document,
			Line: p.Line, Object: p.Object, Field: p.Field, Message: p.Message})
	}
	return out, state, nil
}

// assembled returns the state of a replica that has compiled the objects.
func assembled(objects []member.Object, c Config) *assemble.State {
	compiler := translate.New(translate.Config{
		Cluster: c.Cluster, ControllerNames: c.ControllerNames, Owns: func(string) bool { return true },
		AssumeEastWest: true,
		// Sealing is not necessary, since nothing leaves this process and secrets are not printed.
		Seal:    func(plain, _ []byte) ([]byte, error) { return plain, nil },
		Version: record.Hash, KeepSpecs: true,
	})
	events := make([]event.Event, len(objects))
	for i, o := range objects {
		events[i] = event.Of(o)
	}
	compiler.Apply(events)
	var changes []assemble.Change
	for k, p := range compiler.Records() {
		changes = append(changes, assemble.Change{Key: k, Cur: &assemble.Content{Content: p.Content(), Index: 1}})
	}
	state := assemble.New(assemble.Config{ControllerNames: c.ControllerNames, ListenAddress: c.ListenAddress})
	state.Apply(changes)
	return state
}

// statuses fills in the status that each object would get.
func (t *Translation) statuses(state *assemble.State, cluster string, objects []member.Object) {
	t.Classes, t.Gateways, t.ListenerSets = []Class{}, []Gateway{}, []ListenerSet{}
	t.Routes, t.Policies = []Route{}, []Policy{}
	for _, o := range objects {
		if o.GetObjectKind().GroupVersionKind().Kind != "GatewayClass" {
			continue
		}
		if s, ok := state.ClassStatus(record.Key{Cluster: cluster, Kind: record.KindClass, Name: o.GetName()}); ok {
			t.Classes = append(t.Classes, Class{Name: o.GetName(), Conditions: api.Conditions(s.Conditions)})
		}
	}
	for _, k := range state.Gateways() {
		s, _ := state.GatewayStatus(k)
		t.Gateways = append(t.Gateways, Gateway{Namespace: k.Namespace, Name: k.Name,
			Conditions: statusview.Conditions(s.Conditions, s.Problems[""]),
			Listeners:  statusview.WithCauses(api.Listeners(s.Listeners, s.Facts, s.Listeners), s.Problems)})
	}
	for _, k := range state.ListenerSets() {
		s, _ := state.ListenerSetStatus(k)
		all := api.ListenersOfEntries(s.Listeners)
		t.ListenerSets = append(t.ListenerSets, ListenerSet{Namespace: k.Namespace, Name: k.Name,
			Gateway:    s.Gateway.Namespace + "/" + s.Gateway.Name,
			Conditions: statusview.Conditions(s.Conditions, s.Problems[""]),
			Listeners:  statusview.WithCauses(api.Listeners(all, s.Facts, all), s.Problems)})
	}
	for _, k := range state.Routes() {
		s, _ := state.RouteStatus(k)
		kind, _, name := translate.ObjectOf(k)
		r := Route{Kind: kind, Namespace: k.Namespace, Name: name, Parents: []api.Parent{},
			MissingParents: s.MissingParents}
		for _, p := range s.Parents {
			parent := statusview.ParentWithoutProxies(p, s.Object)
			r.Parents = append(r.Parents, api.Parent{Parent: parent.Name(), Conditions: parent.Conditions})
		}
		t.Routes = append(t.Routes, r)
	}
	for _, k := range state.Policies() {
		s, _ := state.PolicyStatus(k)
		p := Policy{Kind: s.Object.Kind, Namespace: s.Object.Namespace, Name: s.Object.Name,
			Ancestors: []string{}, Conditions: statusview.PolicyConditions(s)}
		for _, a := range s.Ancestors {
			p.Ancestors = append(p.Ancestors, a.Gateway.Namespace+"/"+a.Gateway.Name)
		}
		t.Policies = append(t.Policies, p)
	}
	for _, k := range state.Exports() {
		if s, ok := state.ExportStatus(k); ok {
			t.Exports = append(t.Exports, Export{k.Namespace, k.Name, api.Conditions(s.Conditions)})
		}
	}
}

// resources fills in the resources that Envoys would get.
func (t *Translation) resources(state *assemble.State) error {
	t.Fleets = []Fleet{}
	for _, name := range state.Fleets() {
		f := Fleet{Name: name, Resources: []Resource{}}
		for _, r := range state.Resources(name) {
			if r.Type == resource.GrownListener { // only for Envoys that ran with fewer hosts
				continue
			}
			one := Resource{TypeURL: resource.URLs[r.Type], Name: r.Name, Version: r.Version}
			if r.Type != resource.Secret {
				var err error
				if one.Resource, err = readable(one.TypeURL, slices.Concat(r.Bytes...)); err != nil {
					return fmt.Errorf("reading %s: %w", r.Name, err)
				}
			}
			f.Resources = append(f.Resources, one)
		}
		t.Fleets = append(t.Fleets, f)
	}
	return nil
}

// readable converts a marshalled message to JSON.
func readable(url string, b []byte) (json.RawMessage, error) {
	typ, err := protoregistry.GlobalTypes.FindMessageByURL(url)
	if err != nil {
		return nil, err
	}
	m := typ.New().Interface()
	if err := proto.Unmarshal(b, m); err != nil {
		return nil, err
	}
	return protojson.Marshal(m)
}

// Bad reports whether anything needs attention.
func (t *Translation) Bad() bool {
	bad := len(t.Problems) > 0 || slices.ContainsFunc(t.Unchecked, func(u Unchecked) bool { return u.Bad })
	t.Each(func(_, _ string, conditions []api.Condition) { bad = bad || api.FirstBad(conditions) != nil })
	for _, r := range t.Routes {
		bad = bad || len(r.MissingParents) > 0
	}
	return bad
}

// Complete reports whether something was checked, and nothing that may affect a route was left out.
func (t *Translation) Complete() bool {
	checked := false
	t.Each(func(string, string, []api.Condition) { checked = true })
	return checked && len(t.Unchecked) == 0 && t.Skipped.Charts == 0
}

// Each calls do with all conditions, and with the object and the part of it that they concern.
func (t *Translation) Each(do func(object, part string, conditions []api.Condition)) {
	t.EachRef(func(o api.Ref, part string, conditions []api.Condition) {
		do(member.Ref{Kind: o.Kind, Namespace: o.Namespace, Name: o.Name}.String(), part, conditions)
	})
}

// EachRef is like Each, with the kind, the namespace and the name of each object apart.
func (t *Translation) EachRef(do func(object api.Ref, part string, conditions []api.Condition)) {
	owner := func(object api.Ref, conditions []api.Condition, listeners []api.Listener) {
		do(object, "", conditions)
		for _, l := range listeners {
			do(object, "listener "+l.Name, l.Conditions)
		}
	}
	for _, c := range t.Classes {
		do(api.Ref{Kind: "GatewayClass", Name: c.Name}, "", c.Conditions)
	}
	for _, g := range t.Gateways {
		owner(api.Ref{Kind: "Gateway", Namespace: g.Namespace, Name: g.Name}, g.Conditions, g.Listeners)
	}
	for _, l := range t.ListenerSets {
		owner(api.Ref{Kind: "ListenerSet", Namespace: l.Namespace, Name: l.Name}, l.Conditions, l.Listeners)
	}
	for _, r := range t.Routes {
		for _, p := range r.Parents {
			do(api.Ref{Kind: r.Kind, Namespace: r.Namespace, Name: r.Name}, "parent "+p.Parent, p.Conditions)
		}
	}
	for _, p := range t.Policies {
		do(api.Ref{Kind: p.Kind, Namespace: p.Namespace, Name: p.Name}, "", p.Conditions)
	}
	for _, e := range t.Exports {
		do(api.Ref{Kind: "ServiceExport", Namespace: e.Namespace, Name: e.Name}, "", e.Conditions)
	}
}
