{{- /* Sets the values in the StatefulSet, and prints nothing. */ -}}
{{- define "fleetgate.replicas" }}
{{- $set := index . 0 }}
{{- $values := index . 1 }}
{{- $_ := set $set.spec "replicas" $values.replicas }}
{{- $pod := mergeOverwrite $set.spec.template.spec $values.placement }}
{{- $container := index $pod.containers 0 }}
{{- $_ := set $container "image" $values.image }}
{{- $_ := set $container "resources" $values.resources }}
{{- range $container.env }}
{{- if eq .name "FLEETGATE_FLEET_IMAGE" }}
{{- $_ := set . "value" $values.image }}
{{- end }}
{{- end }}
{{- with $values.rolloutOrder }}
{{- $_ := set $container "env" (append $container.env (dict "name" "FLEETGATE_ROLLOUT_ORDER" "value" (join "," .))) }}
{{- end }}
{{- $claim := (index $set.spec.volumeClaimTemplates 0).spec }}
{{- $_ := set $claim.resources.requests "storage" $values.storage.size }}
{{- with $values.storage.className }}
{{- $_ := set $claim "storageClassName" . }}
{{- end }}
{{- end }}
