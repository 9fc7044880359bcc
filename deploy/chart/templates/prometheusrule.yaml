{{- /* The rules of alerts.yaml, with the values of monitoring.prometheusRule. After helm upgrade --reuse-values, any
may be missing. */ -}}
{{- $values := (.Values.monitoring | default dict).prometheusRule | default dict }}
{{- if $values.enabled }}
{{- $unknown := $values.disabled | default list }}
{{- $groups := list }}
{{- range $group := (include "fleetgate.file" (list . "alerts.yaml") | fromYaml).groups }}
{{- $rules := list }}
{{- range $group.rules }}
{{- if has .alert $unknown }}
{{- $unknown = without $unknown .alert }}
{{- else }}
{{- $rules = append $rules . }}
{{- end }}
{{- end }}
{{- if $rules }}
{{- $groups = append $groups (set $group "rules" $rules) }}
{{- end }}
{{- end }}
{{- with $unknown }}
{{- fail (printf "monitoring.prometheusRule.disabled: there is no alert %s; see deploy/docs/alerts.md" (first .)) }}
{{- end }}
{{- $metadata := dict "name" "fleetgate" "namespace" (include "fleetgate.namespace" .) }}
{{- include "fleetgate.metadata" (list $metadata $values.labels nil) }}
{{- include "fleetgate.metadata" (list $metadata .Values.commonLabels .Values.commonAnnotations) }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ toYaml (dict "metadata" $metadata "spec" (dict "groups" $groups)) }}
{{- end }}
{{- define "fleetgate needs all of templates/prometheusrule.yaml" }}{{ end }}
