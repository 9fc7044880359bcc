{{- /* Adds labels and annotations to metadata, and prints nothing. Those that it has already stay as they are. */ -}}
{{- define "fleetgate.metadata" }}
{{- $metadata := index . 0 }}
{{- range $field, $more := dict "labels" (index . 1) "annotations" (index . 2) }}
{{- range $key, $value := $more }}
{{- $all := get $metadata $field | default dict }}
{{- if not (hasKey $all $key) }}
{{- $_ := set $metadata $field (set $all $key $value) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Adds labels and annotations to the template of a pod, and prints nothing. They replace the pod's own, except for
the labels by which it is selected. */ -}}
{{- define "fleetgate.podMetadata" }}
{{- $template := index . 0 }}
{{- $own := $template.metadata }}
{{- $metadata := dict "labels" (pick $own.labels "app.kubernetes.io/name" "fleetgate.io/serves") }}
{{- include "fleetgate.metadata" (list $metadata (index . 1) (index . 2)) }}
{{- if hasKey (index . 2 | default dict) "sidecar.istio.io/inject" }}
{{- /* Istio would prefer the label to the annotation. */}}
{{- $_ := unset $own.labels "sidecar.istio.io/inject" }}
{{- end }}
{{- include "fleetgate.metadata" (list $metadata $own.labels $own.annotations) }}
{{- $_ := set $template "metadata" $metadata }}
{{- end }}
