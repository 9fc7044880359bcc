// Package registration prepares a cluster for its registration, and checks that it has everything that Fleetgate needs.
//
// A person registers a cluster with their own rights, from their own machine: credential programs in their kubeconfig
// (those of EKS, GKE and AKS) run there, once. The control plane gets only the token of a service account, which has no
// more rights than the manifests in package deploy give it, and which expires unless it is renewed.
package registration

import (
	"bytes"
	"fmt"
	"io/fs"
	"reflect"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/scope"
	"github.com/fleetgate/fleetgate/deploy"
)

// files are the manifests of a member cluster, in the order in which they are applied. The CRDs come last, because
// new routes are closed while a cluster serves AccessPolicies that Fleetgate may not read.
var files = func() []string {
	crds, _ := fs.Glob(deploy.Member, "crds/*.yaml") // only a malformed pattern fails
	return append([]string{"namespace.yaml", "rbac.yaml", "fleets-rbac.yaml", "fleets-policy.yaml", "flowschema.yaml",
		"member/token-rbac.yaml"}, crds...)
}()

// Namespace and account are those of Fleetgate in a member cluster, as in deploy/namespace.yaml.
const (
	Namespace = "fleetgate-system"
	account   = "fleetgate"
)

// Manifests returns all objects that Fleetgate needs in a member cluster, as one file for kubectl. of is the part of
// the cluster that Fleetgate uses.
func Manifests(of scope.Scope) ([]byte, error) {
	all, err := documents(of)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	for _, d := range all {
		out.WriteString("---\n" + strings.TrimSpace(d) + "\n")
	}
	return out.Bytes(), nil
}

// documents returns the objects of Manifests as YAML, with their comments.
func documents(of scope.Scope) ([]string, error) {
	var out []string
	for _, name := range files {
		if of.ReadOnly && strings.HasPrefix(name, "fleets-") {
			continue
		}
		b, err := deploy.Member.ReadFile(name)
		if err != nil {
			return nil, fmt.Errorf("built-in manifests: %w", err)
		}
		for d := range strings.SplitSeq("\n"+string(b), "\n---\n") {
			d = "\n" + d
			if !strings.Contains(d, "\nkind: ") {
				continue
			}
			narrowed, err := narrow(d, of)
			if err != nil {
				return nil, fmt.Errorf("built-in manifests: %w", err)
			}
			out = append(out, narrowed...)
		}
	}
	return out, nil
}

func objects(of scope.Scope) ([]*unstructured.Unstructured, error) {
	all, err := documents(of)
	if err != nil {
		return nil, err
	}
	out, err := parse(all)
	if err != nil {
		return nil, fmt.Errorf("built-in manifests: %w", err)
	}
	return out, nil
}

// parse decodes documents, each of which is an object.
func parse(documents []string) ([]*unstructured.Unstructured, error) {
	out := make([]*unstructured.Unstructured, len(documents))
	for i, d := range documents {
		out[i] = &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(d), &out[i].Object); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Right is what one rule of a role allows, and why Fleetgate needs it.
type Right struct {
	rbacv1.PolicyRule
	Namespaces []string // empty = all, or it is about objects without a namespace
	Why        string
}

// String describes the right in a few words.
func (r Right) String() string {
	out := strings.Join(r.Verbs, ", ") + " " + strings.Join(r.Resources, ", ")
	if len(r.ResourceNames) > 0 {
		out += " " + strings.Join(r.ResourceNames, ", ")
	}
	return out
}

// Where describes the namespaces in which the right applies. It returns "" if these are all, or if the right is about
// objects without a namespace.
func (r Right) Where() string {
	switch len(r.Namespaces) {
	case 0:
		return ""
	case 1:
		return " in namespace " + r.Namespaces[0]
	}
	return " in namespaces " + strings.Join(r.Namespaces, ", ")
}

// Rights returns the rights that Manifests give to Fleetgate. The reasons are the comments above the rules.
func Rights(of scope.Scope) ([]Right, error) {
	all, err := documents(of)
	if err != nil {
		return nil, err
	}
	var out []Right
	for _, d := range all {
		if !strings.Contains(d, "\nkind: ClusterRole\n") && !strings.Contains(d, "\nkind: Role\n") {
			continue
		}
		rights, err := rightsOf(d)
		if err != nil {
			return nil, fmt.Errorf("built-in manifests: %w", err)
		}
		for _, r := range rights {
			if i := slices.IndexFunc(out, r.sameElsewhere); i >= 0 {
				out[i].Namespaces = append(out[i].Namespaces, r.Namespaces...)
			} else {
				out = append(out, r)
			}
		}
	}
	return out, nil
}

// sameElsewhere reports whether two rights differ only in their namespaces.
func (r Right) sameElsewhere(s Right) bool {
	return len(r.Namespaces) > 0 && len(s.Namespaces) > 0 && r.Why == s.Why &&
		reflect.DeepEqual(r.PolicyRule, s.PolicyRule)
}

// rightsOf returns the rights of a role.
func rightsOf(document string) (out []Right, err error) {
	var role rbacv1.Role // a ClusterRole has the same fields
	if err := yaml.Unmarshal([]byte(document), &role); err != nil {
		return nil, err
	}
	why := reasons(document)
	for i, rule := range role.Rules {
		r := Right{PolicyRule: rule, Why: why[i]}
		if role.Namespace != "" {
			r.Namespaces = []string{role.Namespace}
		}
		out = append(out, r)
	}
	return out, nil
}

// reasons returns the comment above each rule of a role, or else that above the role.
func reasons(document string) (out []string) {
	comment, ofRole := "", ""
	for line := range strings.Lines(document) {
		text, isComment := strings.CutPrefix(line, "# ")
		switch {
		case isComment:
			comment = strings.TrimSpace(comment + " " + strings.TrimSpace(text))
			continue
		case strings.HasPrefix(line, "apiVersion:"):
			ofRole = comment
		case strings.HasPrefix(line, "- apiGroups:") && comment != "":
			out = append(out, comment)
		case strings.HasPrefix(line, "- apiGroups:"):
			out = append(out, ofRole)
		}
		comment = ""
	}
	return out
}
