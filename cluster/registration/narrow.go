package registration

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/scope"
)

// A narrower scope needs fewer rights. They are derived from those of the whole cluster: a ClusterRole keeps what RBAC
// can only allow for the whole cluster, and the rest becomes a Role in each chosen namespace.

// clusterScoped are the resources without a namespace that occur in the manifests.
var clusterScoped = []string{"customresourcedefinitions", "namespaces", "nodes", "clustertrustbundles",
	"gatewayclasses", "gatewayclasses/status", "tokenreviews"}

// fleetsRole is the ClusterRole that is needed only where Fleetgate runs Envoys.
const fleetsRole = "fleetgate-fleets"

// narrow returns the documents that replace a document of the manifests in a narrower scope.
func narrow(document string, of scope.Scope) ([]string, error) {
	isRole := strings.Contains(document, "\nkind: ClusterRole\n")
	if of.Whole() || !isRole && !strings.Contains(document, "\nkind: ClusterRoleBinding\n") {
		return []string{document}, nil
	}
	if !isRole { // written together with its role
		return nil, nil
	}
	var meta struct {
		Metadata struct {
			Name string `json:"name"`
		} `json:"metadata"`
	}
	if err := yaml.Unmarshal([]byte(document), &meta); err != nil {
		return nil, err
	}
	name, namespaces := meta.Metadata.Name, of.Namespaces
	if name == fleetsRole {
		namespaces = of.FleetNamespaces()
	}
	rights, err := rightsOf(document)
	if err != nil {
		return nil, err
	}
	if of.ReadOnly {
		rights = readOnly(rights)
	}
	whole, each := rights, []Right(nil)
	if len(namespaces) > 0 {
		whole, each = split(rights, of.Namespaces)
	}
	out := bound("", name, whole)
	for _, n := range namespaces {
		out = append(out, bound(n, name, each)...)
	}
	return out, nil
}

// readOnly returns rights without the verbs that write.
func readOnly(rights []Right) (out []Right) {
	for _, r := range rights {
		r.Verbs = slices.DeleteFunc(slices.Clone(r.Verbs), func(verb string) bool {
			return !slices.Contains([]string{"get", "list", "watch"}, verb)
		})
		if len(r.Verbs) > 0 {
			out = append(out, r)
		}
	}
	return out
}

// split divides rights into those about objects without a namespace, and those that can be given in each namespace. Of
// the Namespace objects, it allows only the chosen ones and kube-system, whose UID identifies the cluster.
func split(rights []Right, namespaces []string) (whole, each []Right) {
	for _, r := range rights {
		for _, resource := range r.Resources {
			one := r
			one.Resources = []string{resource}
			to := &each
			if slices.Contains(clusterScoped, resource) {
				to = &whole
			}
			if resource == "namespaces" && len(namespaces) > 0 {
				one.ResourceNames = append([]string{metav1.NamespaceSystem}, namespaces...)
			}
			last := len(*to) - 1
			if last >= 0 && (*to)[last].Why == r.Why && slices.Equal((*to)[last].Verbs, r.Verbs) &&
				slices.Equal((*to)[last].ResourceNames, one.ResourceNames) {
				(*to)[last].Resources = append((*to)[last].Resources, resource)
			} else {
				*to = append(*to, one)
			}
		}
	}
	return whole, each
}

// bound returns a role with rights and its binding to Fleetgate's service account, or nothing if there are no rights.
func bound(namespace, name string, rights []Right) []string {
	if len(rights) == 0 {
		return nil
	}
	kind, in := "ClusterRole", ""
	if namespace != "" {
		kind, in = "Role", "\n  namespace: "+scalar(namespace)
	}
	head := "\napiVersion: rbac.authorization.k8s.io/v1\nkind: %s\nmetadata:\n  name: " + name + in + "\n"
	role := fmt.Sprintf(head, kind) + "rules:\n"
	for _, r := range rights {
		role += "# " + r.Why + "\n- apiGroups: " + flow(r.APIGroups) + "\n  resources: " + flow(r.Resources) + "\n"
		if len(r.ResourceNames) > 0 {
			role += "  resourceNames: " + flow(r.ResourceNames) + "\n"
		}
		role += "  verbs: " + flow(r.Verbs) + "\n"
	}
	binding := fmt.Sprintf(head, kind+"Binding") + "roleRef:\n  apiGroup: rbac.authorization.k8s.io\n  kind: " + kind +
		"\n  name: " + name + "\nsubjects:\n- kind: ServiceAccount\n  name: " + account + "\n  namespace: " + Namespace
	return []string{role, binding}
}

// flow returns a list in the flow style of YAML, on one line.
func flow(list []string) string {
	out := make([]string, len(list))
	for i, s := range list {
		out[i] = scalar(s)
	}
	return "[" + strings.Join(out, ", ") + "]"
}

// scalar quotes a string if YAML would parse it as another type: a namespace may be named 1e3 or on.
func scalar(s string) string {
	var v any
	if err := yaml.Unmarshal([]byte(s), &v); err != nil || v != any(s) {
		return strconv.Quote(s)
	}
	return s
}
