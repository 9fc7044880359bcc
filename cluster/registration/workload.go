package registration

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"
)

// Workload holds the settings that adapt the manifests of a member cluster's edge replicas, or of its voting replica,
// to that cluster. The zero value changes nothing.
type Workload struct {
	PullSecrets        []string // names of image pull Secrets in Fleetgate's namespace (the constant Namespace)
	StorageClass       string   // empty for the cluster's default
	NodeSelector       []string // KEY=VALUE
	Tolerations        []string // KEY[=VALUE][:EFFECT], in the syntax of kubectl taint
	ServiceAnnotations []string // KEY=VALUE
	AssignedIDs        bool     // the cluster assigns the user and group IDs, as OpenShift does
}

// IsZero reports whether the workload leaves the manifests unchanged.
func (w Workload) IsZero() bool { return !w.ChangesPods() && len(w.ServiceAnnotations) == 0 }

// ChangesPods reports whether any setting applies to the StatefulSet rather than to the Service.
func (w Workload) ChangesPods() bool {
	return len(w.PullSecrets)+len(w.NodeSelector)+len(w.Tolerations) > 0 || w.StorageClass != "" || w.AssignedIDs
}

// Adapt returns the manifests with the Workload's settings applied to their StatefulSet and to the Service that exposes
// it. It returns an error if a setting is invalid.
func (w Workload) Adapt(manifests string) (string, error) {
	documents := strings.Split(manifests, "\n---\n")
	all, err := parse(documents)
	if err != nil {
		return "", fmt.Errorf("built-in manifests: %w", err)
	}
	for i, o := range all {
		switch {
		case o.GetKind() == "StatefulSet" && w.ChangesPods():
			err = w.adaptStatefulSet(o)
		case o.GetKind() == "Service" && slices.Contains([]string{edgeSet, VoterAccount}, o.GetName()) &&
			len(w.ServiceAnnotations) > 0:
			err = w.adaptService(o)
		default:
			continue
		}
		if err != nil {
			return "", err
		}
		text, err := yaml.Marshal(o.Object)
		if err != nil {
			return "", fmt.Errorf("encoding %s: %w", describeObject(o), err)
		}
		documents[i] = strings.TrimSpace(string(text))
	}
	return strings.TrimSpace(strings.Join(documents, "\n---\n")) + "\n", nil
}

func (w Workload) adaptService(o *unstructured.Unstructured) error {
	annotations, err := parseKeyValues("service annotation", w.ServiceAnnotations, func(string) []string { return nil })
	for key, value := range o.GetAnnotations() { // Built-in annotations take precedence.
		annotations[key] = value
	}
	childMap(o.Object, "metadata")["annotations"] = annotations
	return err
}

func (w Workload) adaptStatefulSet(o *unstructured.Unstructured) (err error) {
	spec := childMap(o.Object, "spec")
	pod := childMap(childMap(spec, "template"), "spec")
	if w.AssignedIDs {
		for _, id := range []string{"runAsUser", "runAsGroup", "fsGroup"} {
			delete(childMap(pod, "securityContext"), id)
		}
	}
	if len(w.NodeSelector) > 0 {
		pod["nodeSelector"], err = parseKeyValues("node selector", w.NodeSelector, validation.IsValidLabelValue)
		if err != nil {
			return err
		}
	}
	if err := setConvertedList(pod, "imagePullSecrets", w.PullSecrets, pullSecretRef); err != nil {
		return err
	}
	if err := setConvertedList(pod, "tolerations", w.Tolerations, parseToleration); err != nil {
		return err
	}
	if w.StorageClass == "" {
		return nil
	}
	claims, _ := spec["volumeClaimTemplates"].([]any)
	for _, c := range claims {
		c, _ := c.(map[string]any)
		childMap(c, "spec")["storageClassName"] = w.StorageClass
	}
	return validationError("storage class", w.StorageClass, validation.IsDNS1123Subdomain(w.StorageClass))
}

// setConvertedList converts each of the values, and stores the results as a list under the given field of the map. It
// does nothing if there are no values.
func setConvertedList(object map[string]any, field string, values []string,
	convert func(string) (map[string]any, error)) error {
	var list []any
	for _, v := range values {
		item, err := convert(v)
		if err != nil {
			return err
		}
		list = append(list, item)
		object[field] = list
	}
	return nil
}

func pullSecretRef(name string) (map[string]any, error) {
	return map[string]any{"name": name}, validationError("image pull secret", name, validation.IsDNS1123Subdomain(name))
}

// parseToleration parses KEY[=VALUE][:EFFECT]. An omitted value or effect matches every value or effect.
func parseToleration(text string) (map[string]any, error) {
	taint, effect, hasEffect := strings.Cut(text, ":")
	key, value, hasValue := strings.Cut(taint, "=")
	out := map[string]any{"key": key, "operator": "Exists"}
	wrong := slices.Concat(validation.IsQualifiedName(key), validation.IsValidLabelValue(value))
	if hasValue {
		out["operator"], out["value"] = "Equal", value
	}
	if hasEffect {
		out["effect"] = effect
		if !slices.Contains([]string{"NoSchedule", "PreferNoSchedule", "NoExecute"}, effect) {
			wrong = append(wrong, "the effect must be NoSchedule, PreferNoSchedule or NoExecute")
		}
	}
	return out, validationError("toleration", text, wrong)
}

// parseKeyValues parses a list of KEY=VALUE strings into a map.
func parseKeyValues(what string, list []string, checkValue func(string) []string) (map[string]any, error) {
	out := map[string]any{}
	for _, text := range list {
		key, value, ok := strings.Cut(text, "=")
		wrong := slices.Concat(validation.IsQualifiedName(key), checkValue(value))
		if !ok {
			wrong = []string{"write it as KEY=VALUE"}
		}
		if err := validationError(what, text, wrong); err != nil {
			return out, err
		}
		out[key] = value
	}
	return out, nil
}

func validationError(what, text string, problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("the %s %q is invalid: %s", what, text, problems[0])
}
