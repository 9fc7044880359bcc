// SPDX-License-Identifier: Apache-2.0

package prometheus

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
)

// podMonitor has the fields of a PodMonitor's spec that ScrapeConfigs supports.
type podMonitor struct {
	Selector            struct{ MatchLabels map[string]string }
	NamespaceSelector   struct{ Any bool }
	PodMetricsEndpoints []endpoint
}

type endpoint struct {
	Port, Path, Scheme, Interval string
	Params                       map[string][]string
	Authorization                *struct{ Credentials keyRef }
	TLSConfig                    *struct {
		CA         struct{ ConfigMap keyRef }
		ServerName string
	}
	Relabelings []struct {
		Action, TargetLabel, Replacement string
		SourceLabels                     []string
	}
}

// keyRef names an entry of a Secret or ConfigMap in the namespace of the PodMonitor.
type keyRef struct{ Name, Key string }

// Cluster is a cluster with PodMonitors.
type Cluster struct {
	Name       string
	Kubeconfig string // the kubeconfig file that Prometheus uses to discover pods
	// File returns the path of a file that holds one entry of a Secret or ConfigMap. kind is "secret" or "configmap".
	File func(kind, namespace, name, key string) string
}

type object = map[string]any

// ScrapeConfigs converts the JSON of a PodMonitor's spec to scrape_configs that select, reach and label targets as the
// Prometheus Operator would. An unknown field in the spec is an error.
func (c Cluster) ScrapeConfigs(namespace, name string, spec []byte) (configs []any, err error) {
	var m podMonitor
	decoder := json.NewDecoder(bytes.NewReader(spec))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&m); err != nil {
		return nil, fmt.Errorf("PodMonitor %s/%s: %w", namespace, name, err)
	}
	discovery := object{"role": "pod", "kubeconfig_file": c.Kubeconfig}
	if !m.NamespaceSelector.Any {
		discovery["namespaces"] = object{"names": []string{namespace}}
	}
	for i, e := range m.PodMetricsEndpoints {
		config := withoutEmpty(object{
			"job_name": fmt.Sprintf("%s/podMonitor/%s/%s/%d", c.Name, namespace, name, i),
			"scheme":   e.Scheme, "metrics_path": e.Path, "params": e.Params, "scrape_interval": e.Interval,
			"kubernetes_sd_configs": []any{discovery}, "relabel_configs": m.relabelings(namespace+"/"+name, e),
		})
		if a := e.Authorization; a != nil {
			config["authorization"] = object{
				"credentials_file": c.File("secret", namespace, a.Credentials.Name, a.Credentials.Key)}
		}
		if tls := e.TLSConfig; tls != nil {
			config["tls_config"] = object{"server_name": tls.ServerName,
				"ca_file": c.File("configmap", namespace, tls.CA.ConfigMap.Name, tls.CA.ConfigMap.Key)}
		}
		configs = append(configs, config)
	}
	return configs, nil
}

var invalidLabelChars = regexp.MustCompile(`\W`)

func (m podMonitor) relabelings(job string, e endpoint) []any {
	const pod = "__meta_kubernetes_pod_"
	filter := func(action, label, regex string) object {
		return object{"action": action, "source_labels": []string{pod + label}, "regex": regex}
	}
	out := []any{filter("drop", "phase", "Failed|Succeeded"), filter("keep", "container_port_name", e.Port)}
	for label, value := range m.Selector.MatchLabels {
		out = append(out, filter("keep", "label_"+invalidLabelChars.ReplaceAllString(label, "_"), value))
	}
	out = append(out,
		object{"target_label": "namespace", "source_labels": []string{"__meta_kubernetes_namespace"}},
		object{"target_label": "container", "source_labels": []string{pod + "container_name"}},
		object{"target_label": "pod", "source_labels": []string{pod + "name"}},
		object{"target_label": "job", "replacement": job},
		object{"target_label": "endpoint", "replacement": e.Port})
	for _, r := range e.Relabelings {
		out = append(out, withoutEmpty(object{"action": r.Action, "target_label": r.TargetLabel,
			"replacement": r.Replacement, "source_labels": r.SourceLabels}))
	}
	return out
}

// withoutEmpty removes empty strings, which would override Prometheus' defaults.
func withoutEmpty(o object) object {
	for key, value := range o {
		if text, ok := value.(string); ok && text == "" {
			delete(o, key)
		}
	}
	return o
}
