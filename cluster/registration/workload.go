package registration

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"
)

// Workload adapts edge replicas or a voter to the cluster in which they run. The zero value changes nothing.
type Workload struct {
	PullSecrets        []string // names of Secrets in Namespace
	StorageClass       string   // "" = the cluster's default
	NodeSelector       []string // KEY=VALUE
	Tolerations        []string // KEY[=VALUE][:EFFECT], as kubectl taint writes taints
	ServiceAnnotations []string // KEY=VALUE
	AssignedIDs        bool     // the cluster assigns the IDs of user and group, as OpenShift does
}

// IsZero reports whether w changes nothing.
func (w Workload) IsZero() bool { return !w.ChangesPods() && len(w.ServiceAnnotations) == 0 }

// ChangesPods reports whether w changes more than the Service.
func (w Workload) ChangesPods() bool {
	return len(w.PullSecrets)+len(w.NodeSelector)+len(w.Tolerations) > 0 || w.StorageClass != "" || w.AssignedIDs
}

// Adapt returns manifests with w applied to their StatefulSet, and to the Service through which that is reached. It
// returns an error if a setting is invalid.
func (w Workload) Adapt(manifests string) (string, error) {
	documents := strings.Split(manifests, "\n---\n")
	all, err := parse(documents)
	if err != nil {
		return "", fmt.Errorf("built-in manifests: %w", err)
	}
	for i, o := range all {
		switch {
		case o.GetKind() == "StatefulSet" && w.ChangesPods():
			err = w.adaptSet(o)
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
			return "", fmt.Errorf("encoding %s: %w", describe(o), err)
		}
		documents[i] = strings.TrimSpace(string(text))
	}
	return strings.TrimSpace(strings.Join(documents, "\n---\n")) + "\n", nil
}

func (w Workload) adaptService(o *unstructured.Unstructured) error {
	annotations, err := pairs("service annotation", w.ServiceAnnotations, func(string) []string { return nil })
	for key, value := range o.GetAnnotations() { // ours take precedence
		annotations[key] = value
	}
	child(o.Object, "metadata")["annotations"] = annotations
	return err
}

func (w Workload) adaptSet(o *unstructured.Unstructured) (err error) {
	spec := child(o.Object, "spec")
	pod := child(child(spec, "template"), "spec")
	if w.AssignedIDs {
		for _, id := range []string{"runAsUser", "runAsGroup", "fsGroup"} {
			delete(child(pod, "securityContext"), id)
		}
	}
	if len(w.NodeSelector) > 0 {
		if pod["nodeSelector"], err = pairs("node selector", w.NodeSelector, validation.IsValidLabelValue); err != nil {
			return err
		}
	}
	if err := setList(pod, "imagePullSecrets", w.PullSecrets, pullSecret); err != nil {
		return err
	}
	if err := setList(pod, "tolerations", w.Tolerations, toleration); err != nil {
		return err
	}
	if w.StorageClass == "" {
		return nil
	}
	claims, _ := spec["volumeClaimTemplates"].([]any)
	for _, c := range claims {
		c, _ := c.(map[string]any)
		child(c, "spec")["storageClassName"] = w.StorageClass
	}
	return invalid("storage class", w.StorageClass, validation.IsDNS1123Subdomain(w.StorageClass))
}

// setList sets a field to the converted values, unless there are none.
func setList(to map[string]any, field string, values []string, convert func(string) (map[string]any, error)) error {
	var list []any
	for _, v := range values {
		item, err := convert(v)
		if err != nil {
			return err
		}
		list = append(list, item)
		to[field] = list
	}
	return nil
}

func pullSecret(name string) (map[string]any, error) {
	return map[string]any{"name": name}, invalid("image pull secret", name, validation.IsDNS1123Subdomain(name))
}

// toleration parses KEY[=VALUE][:EFFECT]. Without a value it tolerates every value, and without an effect every effect.
func toleration(text string) (map[string]any, error) {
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
	return out, invalid("toleration", text, wrong)
}

// pairs parses a list of KEY=VALUE.
func pairs(what string, list []string, checkValue func(string) []string) (map[string]any, error) {
	out := map[string]any{}
	for _, text := range list {
		key, value, ok := strings.Cut(text, "=")
		wrong := slices.Concat(validation.IsQualifiedName(key), checkValue(value))
		if !ok {
			wrong = []string{"write it as KEY=VALUE"}
		}
		if err := invalid(what, text, wrong); err != nil {
			return out, err
		}
		out[key] = value
	}
	return out, nil
}

func invalid(what, text string, wrong []string) error {
	if len(wrong) == 0 {
		return nil
	}
	return fmt.Errorf("the %s %q is invalid: %s", what, text, wrong[0])
}
