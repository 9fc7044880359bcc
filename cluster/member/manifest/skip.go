package manifest

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// Skipped describes an object that the parser did not validate.
type Skipped struct {
	Why      Reason
	Group    string
	Ref      member.Ref // always has a namespace: only a CRD tells whether the kind is namespaced
	Document int
	Line     int
	Spec     map[string]any   // set for a custom resource that Fleetgate does not read
	Problems []member.Problem // the problems that were reported because the object was skipped
}

// Reason says why an object was skipped. If the objects are meant to be served, every Reason except Unrelated indicates
// a problem.
type Reason int

const (
	// Unrelated is a kind that has no effect on Gateways.
	Unrelated Reason = iota
	// ForeignPolicy is a policy of another implementation. Its author may rely on it to restrict access.
	ForeignPolicy
	// Encrypted is an object that SOPS has encrypted.
	Encrypted
	// Variables is an object that is invalid as long as its ${variables} are not substituted.
	Variables
)

// skipObject records an object of a kind that Fleetgate does not read.
func (p *parser) skipObject(root *yaml.Node, t typeMeta) {
	s := Skipped{Group: t.group(), Ref: p.refOf(root, t.kind), Document: p.document, Line: root.Line}
	if spec := lookup(root, "spec"); spec != nil && t.kind != "CustomResourceDefinition" && !builtinGroup(s.Group) {
		value, _ := converter{lenient: true}.convert(spec, "", 0)
		s.Spec, _ = value.(map[string]any)
	}
	if isForeignPolicy(t, s.Spec) {
		s.Why = ForeignPolicy
		s.Problems = p.report(s.Ref.String(), root, fault{field: "kind", message: fmt.Sprintf("kind %s of %s "+
			"configures another implementation of the Gateway API, and has no effect on Fleetgate. Replace it with "+
			"fields of the Gateway API, or remove it", t.kind, t.apiVersion)})
	}
	p.out.Skipped = append(p.out.Skipped, s)
}

// isForeignPolicy reports whether an object of a kind that Fleetgate does not read is a policy of another
// implementation: it attaches to objects of the Gateway API (GEP-713), or it is a policy for a Service.
func isForeignPolicy(t typeMeta, spec map[string]any) bool {
	for _, field := range []string{"targetRef", "targetRefs", "targetSelectors", "parentRefs"} {
		targets, isList := spec[field].([]any)
		if !isList {
			targets = []any{spec[field]}
		}
		for _, target := range targets {
			fields, _ := target.(map[string]any)
			kind, group := text(fields["kind"]), text(fields["group"])
			k := kindCalled(kind)
			if group == gatewayv1.GroupName || group == "" && k != nil && k.group == gatewayv1.GroupName ||
				strings.HasSuffix(t.kind, "Policy") && (kind == "Service" || kind == "ServiceImport") {
				return true
			}
		}
	}
	return false
}

// isEncrypted reports whether SOPS has encrypted a document, which shows in the top-level "sops" key that SOPS adds.
func isEncrypted(root *yaml.Node) bool { return lookup(lookup(root, "sops"), "mac") != nil }

// skipEncrypted records an encrypted object. Its kind and name may be encrypted too.
func (p *parser) skipEncrypted(root *yaml.Node, t typeMeta) {
	s := Skipped{Why: Encrypted, Group: t.group(), Document: p.document, Line: root.Line}
	var key *member.Ref
	if ref := p.refOf(root, t.kind); kindCalled(t.kind) != nil && !strings.HasPrefix(ref.Name, "ENC[") {
		s.Ref, key = ref, &ref
	}
	s.Problems = p.refuse(key, root, fault{field: "sops", message: "the object is encrypted with SOPS. Decrypt it"})
	p.out.Skipped = append(p.out.Skipped, s)
}

var variablePattern = regexp.MustCompile(`\$\{[A-Za-z_][^}]*\}`)

// refuseInvalid records the faults of an invalid object whose kind Fleetgate reads. If unsubstituted ${variables} cause
// a fault, it also records the object as Skipped.
func (p *parser) refuseInvalid(k *Kind, key *member.Ref, root *yaml.Node, faults []fault) {
	s := Skipped{Why: Variables, Group: k.group, Document: p.document, Line: root.Line}
	for _, f := range faults {
		name := variablePattern.FindString(f.value)
		if node, _ := nodeAt(root, f.field); name == "" && !f.unknown {
			name = variablePattern.FindString(node.Value)
		}
		if name == "" {
			p.refuse(key, root, f)
			continue
		}
		f.message = fmt.Sprintf("the value is invalid with the variable %s in it. Substitute it first", name)
		s.Problems = append(s.Problems, p.refuse(key, root, f)...)
	}
	if len(s.Problems) > 0 && key != nil {
		s.Ref = *key
		p.out.Skipped = append(p.out.Skipped, s)
	}
}

// refuseNonObject records a problem for a document that is not a Kubernetes object.
func (p *parser) refuseNonObject(root *yaml.Node, t typeMeta) {
	f := fault{line: root.Line, field: "apiVersion", message: "the field is required and must be of type string. Add it"}
	if t.apiVersion != "" {
		f.field = "kind"
	}
	if root.Kind != yaml.MappingNode {
		value, _ := converter{lenient: true}.convert(root, "", 0)
		f = fault{line: root.Line, message: fmt.Sprintf(
			"the document is of type %s, not an object. Write a map with apiVersion, kind and metadata",
			typeName(value))}
	}
	p.refuse(nil, root, f)
	if !looksLikeObject(root) && (root.Kind != yaml.SequenceNode || !slices.ContainsFunc(root.Content, looksLikeObject)) {
		p.nonObjectProblems++
	}
}

// looksLikeObject reports whether a map without apiVersion or kind has other traits of an object that Fleetgate reads.
func looksLikeObject(n *yaml.Node) bool {
	t := typeMetaOf(n)
	k := kindCalled(t.kind)
	named := lookup(lookup(n, "metadata"), "name") != nil
	return ownGroup(t.group()) || k != nil && ownGroup(k.group) ||
		named && (k != nil || t.apiVersion != "" || lookup(n, "spec") != nil)
}
