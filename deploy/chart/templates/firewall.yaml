{{- /* The objects of _firewall.tpl, with the common values. After helm upgrade --reuse-values, any may be missing. */ -}}
{{- if (.Values.firewall).enabled }}
{{- $namespace := include "fleetgate.namespace" . }}
{{- $labels := merge (dict "app.kubernetes.io/name" "fleetgate-firewall") ($.Values.commonLabels | default dict) }}
{{- range regexSplit "(?m)^---$" (include "fleetgate.firewall" .Values | replace "\r\n" "\n") -1 }}
{{- $object := fromYaml . }}
{{- $_ := set $object.metadata "namespace" $namespace }}
{{- include "fleetgate.metadata" (list $object.metadata $labels $.Values.commonAnnotations) }}
{{- if eq $object.kind "Deployment" }}
{{- include "fleetgate.podMetadata" (list $object.spec.template $labels nil) }}
{{- $_ := mergeOverwrite $object.spec.template.spec (pick $.Values.placement "nodeSelector" "tolerations" "priorityClassName") }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
{{- define "fleetgate needs all of templates/firewall.yaml" }}{{ end }}
