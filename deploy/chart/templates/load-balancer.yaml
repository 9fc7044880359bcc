{{- /* The Service of deploy/examples/clusters/load-balancer.yaml, with the values of xdsService. Only these annotate it. */ -}}
{{- $values := .Values.xdsService | default dict }}
{{- if $values.enabled }}
{{- $service := include "fleetgate.file" (list . "load-balancer.yaml") | fromYaml }}
{{- $_ := set $service.metadata "namespace" (include "fleetgate.namespace" .) }}
{{- $_ := unset $service.metadata "annotations" }}
{{- include "fleetgate.metadata" (list $service.metadata $values.labels $values.annotations) }}
{{- include "fleetgate.metadata" (list $service.metadata .Values.commonLabels .Values.commonAnnotations) }}
{{- range $field, $value := omit $values "enabled" "labels" "annotations" "ownSelector" }}
{{- if $value }}
{{- $_ := set $service.spec $field $value }}
{{- end }}
{{- end }}
{{- if $values.ownSelector }}
{{- /* A Service that exists keeps its selector: the pods of v0.6.0 lack the label, and would get no connections. */}}
{{- $present := lookup "v1" "Service" $service.metadata.namespace $service.metadata.name }}
{{- if or (not $present) (hasKey ($present.spec.selector | default dict) "fleetgate.io/serves") }}
{{- $_ := set $service.spec.selector "fleetgate.io/serves" "xds" }}
{{- end }}
{{- end }}
{{ toYaml $service }}
{{- end }}
{{- define "fleetgate needs all of templates/load-balancer.yaml" }}{{ end }}
