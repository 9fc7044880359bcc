{{- /* A ConfigMap for each file in dashboards/, which Grafana's sidecar finds by its label. */ -}}
{{- $values := (.Values.monitoring | default dict).dashboards | default dict }}
{{- if $values.enabled }}
{{- $namespace := $values.namespace | default (include "fleetgate.namespace" .) }}
{{- range list "fleet" "traffic" }}
{{- $name := print "fleetgate-" . }}
{{- $metadata := dict "name" (print $name "-dashboard") "namespace" $namespace }}
{{- include "fleetgate.metadata" (list $metadata $values.labels $values.annotations) }}
{{- include "fleetgate.metadata" (list $metadata (dict "grafana_dashboard" "1") nil) }}
{{- include "fleetgate.metadata" (list $metadata $.Values.commonLabels $.Values.commonAnnotations) }}
{{- $data := dict (print $name ".json") (include "fleetgate.file" (list $ (printf "dashboards/%s.json" .))) }}
---
{{ toYaml (dict "apiVersion" "v1" "kind" "ConfigMap" "metadata" $metadata "data" $data) }}
{{- end }}
{{- end }}
{{- define "fleetgate needs all of templates/dashboards.yaml" }}{{ end }}
