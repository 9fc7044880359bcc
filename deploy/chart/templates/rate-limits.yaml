{{- /* The objects of rate-limits.yaml, with the values of rateLimits. After helm upgrade --reuse-values, any may be missing. */ -}}
{{- $values := .Values.rateLimits | default dict }}
{{- if $values.enabled }}
{{- $namespace := include "fleetgate.namespace" . }}
{{- range regexSplit "(?m)^---$" (include "fleetgate.file" (list . "rate-limits.yaml")) -1 }}
{{- $object := fromYaml . }}
{{- $_ := set $object.metadata "namespace" $namespace }}
{{- if eq $object.metadata.name "fleetgate-ratelimit" }}
{{- include "fleetgate.rateLimitService" (list $object $values) }}
{{- else if and (eq $object.kind "Deployment") $values.valkeyImage }}
{{- $_ := set (first $object.spec.template.spec.containers) "image" $values.valkeyImage }}
{{- end }}
{{- include "fleetgate.metadata" (list $object.metadata $.Values.commonLabels $.Values.commonAnnotations) }}
{{- if eq $object.kind "Deployment" }}
{{- include "fleetgate.podMetadata" (list $object.spec.template $.Values.commonLabels nil) }}
{{- $pod := mergeOverwrite $object.spec.template.spec (pick $.Values.placement "nodeSelector" "tolerations" "priorityClassName") }}
{{- with $.Values.imagePullSecrets }}
{{- $_ := set $pod "imagePullSecrets" . }}
{{- end }}
{{- if $.Values.omitUserIDs }}
{{- $_ := set $pod "securityContext" (omit $pod.securityContext "runAsUser" "runAsGroup") }}
{{- end }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
{{- define "fleetgate needs all of templates/rate-limits.yaml" }}{{ end }}
