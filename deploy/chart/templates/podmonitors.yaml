{{- /* The objects in monitoring/, with the values of monitoring.podMonitors. After helm upgrade --reuse-values, any may
be missing. */ -}}
{{- $values := (.Values.monitoring | default dict).podMonitors | default dict }}
{{- if $values.enabled }}
{{- $namespace := include "fleetgate.namespace" . }}
{{- $files := list "access" "replicas" "proxies" }}
{{- if $values.edge }}
{{- $files = append $files "edge" }}
{{- end }}
{{- range $file := $files }}
{{- range regexSplit "(?m)^---$" (include "fleetgate.file" (list $ (printf "monitoring/%s.yaml" $file))) -1 }}
{{- $object := fromYaml . | toJson | replace "fleetgate-system" $namespace | fromJson }}
{{- if eq $object.kind "PodMonitor" }}
{{- include "fleetgate.metadata" (list $object.metadata $values.labels nil) }}
{{- $endpoint := first $object.spec.podMetricsEndpoints }}
{{- with $values.interval }}
{{- $_ := set $endpoint "interval" . }}
{{- end }}
{{- if and (eq $file "proxies") (hasKey $values "backends") }}
{{- $_ := set $endpoint "params" (dict "backends" (list (toString (int $values.backends)))) }}
{{- end }}
{{- else if and (eq $object.kind "NetworkPolicy") $values.prometheusNamespace }}
{{- $peer := first (first $object.spec.ingress).from }}
{{- $_ := set $peer.namespaceSelector.matchLabels "kubernetes.io/metadata.name" $values.prometheusNamespace }}
{{- end }}
{{- include "fleetgate.metadata" (list $object.metadata $.Values.commonLabels $.Values.commonAnnotations) }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
{{- end }}
{{- define "fleetgate needs all of templates/podmonitors.yaml" }}{{ end }}
