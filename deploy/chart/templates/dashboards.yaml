{{- /* A ConfigMap for each file in dashboards/, which Grafana's sidecar finds by its label. */ -}}
{{- $values := (.Values.monitoring | default dict).dashboards | default dict }}
{{- if $values.enabled }}
{{- $namespace := $values.namespace | default (include "fleetgate.namespace" .) }}
{{- range $path, $content := .Files.Glob "dashboards/*.json" }}
{{- $name := print "fleetgate-" (base $path | trimSuffix ".json") }}
{{- $metadata := dict "name" (print $name "-dashboard") "namespace" $namespace }}
{{- include "fleetgate.metadata" (list $metadata $values.labels $values.annotations) }}
{{- include "fleetgate.metadata" (list $metadata (dict "grafana_dashboard" "1") nil) }}
{{- include "fleetgate.metadata" (list $metadata $.Values.commonLabels $.Values.commonAnnotations) }}
{{- $data := dict (print $name ".json") (toString $content) }}
---
{{ toYaml (dict "apiVersion" "v1" "kind" "ConfigMap" "metadata" $metadata "data" $data) }}
{{- end }}
{{- end }}
