// Package manifest reads manifests as kubectl does, and validates them as an API server would, without needing one.
//
// A directory has no API server that rejects invalid objects, so this package does. It applies the same schemas,
// defaults and CEL rules to a manifest as an API server. An object that an API server would reject becomes a Problem
// that names the file, document, line, object, field and remedy.
package manifest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/fleetgate/fleetgate/cluster/member"
	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/suggest"
	"github.com/fleetgate/fleetgate/translate/event"
)

// Compare orders objects by the order of Kinds, then by namespace and name.
func Compare(a, b member.Ref) int {
	return cmp.Or(cmp.Compare(kindRank[a.Kind], kindRank[b.Kind]), strings.Compare(a.Namespace, b.Namespace),
		strings.Compare(a.Name, b.Name))
}

// Entry is a valid object of a file, without its identity.
type Entry struct {
	Ref      member.Ref
	Object   member.Object   // nil = see Packed
	Packed   *member.Compact // Object, once it was delivered
	SpecHash string          // of everything but metadata and status; a change of it is a new generation
	Hash     string          // of the whole object
	Document int
	Line     int

	Experimental bool // only the CRDs of the Gateway API's experimental channel accept it

	source string // hash of what the file says about the object
}

// Load returns the object.
func (e *Entry) Load() (member.Object, error) {
	if e.Object != nil {
		return e.Object, nil
	}
	return e.Packed.Object()
}

// File is the result of parsing a file.
type File struct {
	Entries  []Entry
	Refused  map[member.Ref]bool // named in the file, but invalid: an API server would reject them
	Opaque   bool                // a part of the file names no object, so that no object counts as deleted
	Problems []member.Problem
	Skipped  []Skipped
	// Foreign means that the file is for another tool, like the values of a chart: it has no object of a kind that
	// Fleetgate reads, and its only problems are documents that are no Kubernetes objects.
	Foreign bool
	Broken  bool // the file cannot be read as a whole, so none of its objects is used
	// RefusedAccess are those of Refused that are meant as AccessPolicies, even if their kind is misspelt.
	RefusedAccess []member.Ref
	Raw           []Raw // with Options.Raw, in place of Entries and Skipped
}

// Options say how a file is parsed.
type Options struct {
	Kinds     []string // ignore objects of other kinds; empty = none is ignored
	Namespace string   // of objects that name none, as with `kubectl apply -n`; "" = default
	Override  bool     // Namespace also replaces the namespace that an object names, as in a kustomization
	// Kustomize reads YAML as kustomize does: yes, no, on and off are strings, and merge keys replace no field.
	Kustomize bool
	// Raw returns the objects of all kinds without validating them, for a reader of other kinds than Fleetgate's.
	Raw bool
}

// Parse parses the objects of a file: all of them, or those of some kinds. Documents are independent: an invalid one
// does not affect the others.
func Parse(name string, data []byte, kinds ...string) (out File) {
	return Options{Kinds: kinds}.Parse(name, data)
}

// Parse parses the objects of a file.
func (o Options) Parse(name string, data []byte) File {
	return (&parser{Options: o, file: name}).run(data)
}

// Reparse parses a file again. It validates only what has changed: the rules of one HTTPRoute take about a millisecond,
// and a file can hold thousands.
func Reparse(name string, data []byte, before []Entry) File {
	known := make(map[string]Entry, len(before))
	for _, e := range before {
		known[e.source] = e
	}
	return (&parser{file: name, known: known}).run(data)
}

// TooLarge returns the problem of a file that is larger than a limit.
func TooLarge(name string, limit int64) member.Problem {
	return member.Problem{File: name,
		Message: fmt.Sprintf("the file is too large: the limit is %d bytes. Split it into smaller files", limit)}
}

// refuse records the faults of an invalid object, and returns them. A nil key means that the object could not be named.
func (p *parser) refuse(key *member.Ref, root *yaml.Node, faults ...fault) []member.Problem {
	if key == nil {
		p.out.Opaque = true
		return p.report("", root, faults...)
	}
	p.out.Refused[*key] = true
	if suggest.Nearest(key.Kind, []string{policyv1.KindAccess}) != "" {
		p.out.RefusedAccess = append(p.out.RefusedAccess, p.refOf(root, policyv1.KindAccess))
	}
	return p.report(key.String(), root, faults...)
}

// report records faults as problems, and returns them.
func (p *parser) report(object string, root *yaml.Node, faults ...fault) []member.Problem {
	if strings.ContainsFunc(object, unicode.IsControl) { // an invalid name must not break the line of its problem
		object = strconv.Quote(object)
	}
	var problems []member.Problem
	for _, f := range faults {
		if f.line == 0 {
			f.line = lineOf(root, f.field)
		}
		problems = append(problems, member.Problem{File: p.file, Document: p.document, Line: f.line, Object: object,
			Field: f.field, Message: f.message})
	}
	p.out.Problems = append(p.out.Problems, problems...)
	return problems
}

func text(v any) string {
	s, _ := v.(string)
	return s
}

// namespaceOf returns the namespace of an object whose manifest names the given one.
func (o Options) namespaceOf(named string) string {
	if o.Override {
		return o.Namespace
	}
	return cmp.Or(named, o.Namespace, metav1.NamespaceDefault)
}

// refOf names an object that is not validated.
func (p *parser) refOf(root *yaml.Node, kind string) member.Ref {
	meta := lookup(root, "metadata")
	ref := member.Ref{Kind: kind, Name: textOf(lookup(meta, "name"))}
	if k := kindCalled(kind); k == nil || k.Namespaced {
		ref.Namespace = p.namespaceOf(textOf(lookup(meta, "namespace")))
	}
	return ref
}

// parseObject parses an object of a kind that Fleetgate reads.
func (p *parser) parseObject(k *Kind, root *yaml.Node, apiVersion string) {
	if size := p.sizes.of(root); size > maxObject {
		key := p.refOf(root, k.Name)
		p.refuse(&key, root, objectTooLarge(root.Line, size))
		return
	}
	value, f := converter{kustomize: p.Kustomize}.convert(root, "", 0)
	if f != nil {
		p.refuse(nil, root, *f)
		return
	}
	object := value.(map[string]any)
	object["apiVersion"], object["kind"] = apiVersion, k.Name // the items of a typed list may lack them
	raw, _ := json.Marshal(object)                            // the converter returns only what JSON can hold
	source := Hash(raw)
	e, known := p.known[source]
	if !known {
		var key *member.Ref
		var faults []fault
		if e, key, faults = p.validate(k, root, object, apiVersion); len(faults) > 0 {
			p.refuseInvalid(k, key, root, faults)
			return
		}
		e.Ref, e.source = *key, source
	}
	e.Document, e.Line = p.document, root.Line
	p.out.Entries = append(p.out.Entries, e)
}

// validate returns the entry of an object, or its faults. The key is nil if the object cannot be named.
func (p *parser) validate(k *Kind, root *yaml.Node, object map[string]any, apiVersion string) (e Entry,
	key *member.Ref, faults []fault) {
	meta, faults := p.takeMetadata(k, root, object)
	if meta == nil {
		return e, nil, faults
	}
	if len(faults) == 0 {
		e, faults = buildEntry(k, root, object, meta, apiVersion)
	}
	return e, &member.Ref{Kind: k.Name, Namespace: meta.Namespace, Name: meta.Name}, faults
}

// refuseKind rejects an object whose kind or apiVersion is misspelt. Any object of that name is kept.
func (p *parser) refuseKind(root *yaml.Node, kindName string, f fault) {
	meta := lookup(root, "metadata")
	name, namespace := textOf(lookup(meta, "name")), textOf(lookup(meta, "namespace"))
	if name == "" {
		p.refuse(nil, root, f)
		return
	}
	p.refuse(&member.Ref{Kind: kindName, Namespace: namespace, Name: name}, root, f)
	for _, k := range Kinds {
		p.out.Refused[p.refOf(root, k.Name)] = true
	}
}

// serverOwned lists the metadata fields that only an API server sets. They are ignored in manifests: a forged
// creationTimestamp must not win precedence.
var serverOwned = []string{"creationTimestamp", "deletionGracePeriodSeconds", "deletionTimestamp", "generation",
	"managedFields",
	"resourceVersion", "selfLink", "uid"}

// takeMetadata cleans, validates and decodes the metadata of an object. It returns nil metadata if the object cannot be
// named.
func (o Options) takeMetadata(k *Kind, root *yaml.Node, object map[string]any) (*metav1.ObjectMeta, []fault) {
	delete(object, "status")
	raw, ok := object["metadata"].(map[string]any)
	if !ok {
		return nil, []fault{{line: lineOf(root, "metadata"), field: "metadata",
			message: "the field is required and must be of type object. Add it, with a name"}}
	}
	for _, owned := range serverOwned {
		delete(raw, owned)
	}
	for _, named := range []string{"name", "namespace"} {
		if faults := checkShape(root, "metadata."+named, raw[named], reflect.TypeFor[string]()); len(faults) > 0 {
			return nil, faults
		}
	}
	if text(raw["name"]) == "" {
		return nil, []fault{{line: lineOf(root, "metadata.name"), field: "metadata.name",
			message: "the field is required (generateName is not supported here). Add it"}}
	}
	if raw["namespace"] = o.namespaceOf(text(raw["namespace"])); !k.Namespaced {
		delete(raw, "namespace") // as kubectl does
	}
	if k.Name == "Namespace" && o.Override {
		raw["name"] = o.Namespace
	}
	named := &metav1.ObjectMeta{Namespace: text(raw["namespace"]), Name: text(raw["name"])}
	if faults := checkShape(root, "metadata", raw, reflect.TypeFor[metav1.ObjectMeta]()); len(faults) > 0 {
		return named, faults
	}
	meta := &metav1.ObjectMeta{}
	if faults := decode(root, "metadata", raw, meta); len(faults) > 0 {
		return named, faults
	}
	if k.Name == "Namespace" {
		if meta.Labels == nil {
			meta.Labels = map[string]string{}
		}
		meta.Labels[corev1.LabelMetadataName] = meta.Name
	}
	errs := validation.ValidateObjectMeta(meta, k.Namespaced, k.nameRule, field.NewPath("metadata"))
	return meta, faultsOf(errs, root)
}

// buildEntry validates everything but the metadata, and builds the typed object.
func buildEntry(k *Kind, root *yaml.Node, object map[string]any, meta *metav1.ObjectMeta, apiVersion string) (Entry,
	[]fault) {
	object, experimental, faults := checkObject(k, root, object, apiVersion)
	if len(faults) > 0 {
		return Entry{}, faults
	}
	object["apiVersion"] = k.APIVersion()
	typed := k.make()
	delete(object, "metadata")
	if faults := decode(root, "", object, typed); len(faults) > 0 {
		return Entry{}, faults
	}
	setMetadata(typed, meta)
	if k.complete != nil {
		k.complete(typed)
	}
	if k.check != nil {
		if faults := k.check(typed); len(faults) > 0 {
			return Entry{}, faults
		}
	}
	hash, specHash, err := hashes(typed)
	if err != nil {
		return Entry{}, []fault{{line: root.Line, message: err.Error() + ". Correct the value"}}
	}
	return Entry{Object: typed, Hash: hash, SpecHash: specHash, Experimental: experimental}, nil
}

// decode fills a typed value from the fields at a path below root.
func decode(root *yaml.Node, path string, fields map[string]any, into any) []fault {
	text, err := json.Marshal(fields)
	if err == nil {
		err = event.Decode(text, into)
	}
	if wrong, ok := errors.AsType[*event.FieldError](err); ok {
		path = joinPath(path, wrong.Field)
		return []fault{{line: lineOf(root, path), field: path, message: "the value is not " + wrong.Want + ". Correct it"}}
	}
	if err != nil {
		return []fault{{line: root.Line, field: path, message: err.Error() + ". Correct the value"}}
	}
	return nil
}

// checkObject validates an object against the schema of its kind, and returns it with the defaults of its CRD. The
// experimental channel's CRD is asked only if the standard one refuses, because neither accepts all that the other
// does.
func checkObject(k *Kind, root *yaml.Node, object map[string]any, apiVersion string) (_ map[string]any,
	experimental bool, faults []fault) {
	if len(k.crds) == 0 {
		return object, false, checkShape(root, "", object, reflect.TypeOf(k.make()).Elem())
	}
	_, version := groupVersion(apiVersion)
	for _, file := range k.crds {
		s, err := schemaOf(file, version)
		if err != nil {
			return nil, false, []fault{{line: root.Line, message: err.Error()}}
		}
		if s == nil {
			continue
		}
		completed := runtime.DeepCopyJSON(object)
		if faults = s.apply(context.Background(), completed, root); len(faults) == 0 {
			return completed, strings.HasPrefix(file, "experimental/gateway."), nil
		}
	}
	if len(faults) == 0 {
		faults = []fault{notServed(k, version)}
	}
	return nil, false, faults
}

func setMetadata(o member.Object, meta *metav1.ObjectMeta) {
	o.SetName(meta.Name)
	o.SetNamespace(meta.Namespace)
	o.SetLabels(meta.Labels)
	delete(meta.Annotations, event.AnnotationUnreadable) // only a source may set it
	o.SetAnnotations(meta.Annotations)
	o.SetFinalizers(meta.Finalizers)
	o.SetOwnerReferences(meta.OwnerReferences)
}

// hashes returns the hash of the whole object, and the hash of everything but metadata and status. If the latter
// changes, the object gets a new generation.
func hashes(o member.Object) (whole, spec string, err error) {
	all, err := json.Marshal(o)
	if err != nil {
		return "", "", fmt.Errorf("the object cannot be written as JSON: %w", err)
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(all, &fields); err != nil {
		return "", "", err
	}
	for _, other := range []string{"metadata", "status", "apiVersion", "kind"} {
		delete(fields, other)
	}
	rest, err := json.Marshal(fields)
	if err != nil {
		return "", "", err
	}
	return Hash(all), Hash(rest), nil
}

// Hash returns the first 16 hex digits of the SHA-256 sum.
func Hash(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:8])
}

// ImpliedNamespace returns the Namespace for objects whose namespace no manifest declares. An API server would require
// it to exist.
func ImpliedNamespace(name string) Entry {
	ns := &corev1.Namespace{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Namespace"},
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelMetadataName: name}},
	}
	whole, spec, _ := hashes(ns) // marshalling a Namespace cannot fail
	return Entry{Ref: member.Ref{Kind: "Namespace", Name: name}, Object: ns, Hash: whole, SpecHash: spec}
}
