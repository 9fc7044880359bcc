{{- /* Sets the values in the StatefulSet, and prints nothing. */ -}}
{{- define "fleetgate.replicas" }}
{{- $set := index . 0 }}
{{- $values := index . 1 }}
{{- $_ := set $set.spec "replicas" (add $values.replicas ($values.nonVoters | default 0)) }}
{{- $pod := mergeOverwrite $set.spec.template.spec $values.placement }}
{{- $container := index $pod.containers 0 }}
{{- $_ := set $container "image" $values.image }}
{{- $_ := set $container "resources" $values.resources }}
{{- range $container.env }}
{{- if eq .name "FLEETGATE_FLEET_IMAGE" }}
{{- $_ := set . "value" $values.image }}
{{- end }}
{{- end }}
{{- if $values.nonVoters }}
{{- $voters := dict "name" "FLEETGATE_VOTERS" "value" (toString $values.replicas) }}
{{- $_ := set $container "env" (append $container.env $voters) }}
{{- end }}
{{- with $values.rolloutOrder }}
{{- $_ := set $container "env" (append $container.env (dict "name" "FLEETGATE_ROLLOUT_ORDER" "value" (join "," .))) }}
{{- end }}
{{- with ($values.dns).domains }}
{{- range $name, $value := dict "DOMAINS" (join "," .) "TTL" $values.dns.ttl "WEIGHTS" $values.dns.weights }}
{{- $_ := set $container "env" (append $container.env (dict "name" (print "FLEETGATE_DNS_" $name) "value" ($value | default ""))) }}
{{- end }}
{{- /* YAML reads an unquoted off as false. */}}
{{- $probes := ternary "off" ($values.dns.probes | default "report") (kindIs "bool" $values.dns.probes) }}
{{- range $name, $value := dict "PROBES" (ternary "" $probes (eq $probes "report")) "NAME_SERVERS" (join "," $values.dns.nameServers) "MAY_DIFFER" (join "," $values.dns.mayDiffer) "FOLLOW_LEADER" (ternary "true" "" (not (not $values.dns.followLeader))) }}
{{- with $value }}
{{- $_ := set $container "env" (append $container.env (dict "name" (print "FLEETGATE_DNS_" $name) "value" .)) }}
{{- end }}
{{- end }}
{{- end }}
{{- with $values.imagePullSecrets }}
{{- $_ := set $pod "imagePullSecrets" . }}
{{- $names := list }}
{{- range . }}
{{- $names = append $names .name }}
{{- end }}
{{- /* A variable and not a flag, so that voters inherit it. */}}
{{- $_ := set $container "env" (append $container.env (dict "name" "FLEETGATE_PROXY_IMAGE_PULL_SECRET" "value" (join "," $names))) }}
{{- end }}
{{- range $extra := $values.extraEnv }}
{{- range $container.env }}
{{- if eq .name $extra.name }}
{{- fail (printf "extraEnv: %s is set already, by the chart or by another entry: remove it" .name) }}
{{- end }}
{{- end }}
{{- $_ := set $container "env" (append $container.env $extra) }}
{{- end }}
{{- $_ := set $container "args" (concat $container.args ($values.extraArgs | default list)) }}
{{- if $values.omitUserIDs }}
{{- $_ := set $pod "securityContext" (omit $pod.securityContext "runAsUser" "runAsGroup" "fsGroup") }}
{{- end }}
{{- $added := dict }}
{{- include "fleetgate.metadata" (list $added $values.podLabels nil) }}
{{- include "fleetgate.metadata" (list $added $values.commonLabels nil) }}
{{- include "fleetgate.podMetadata" (list $set.spec.template $added.labels $values.podAnnotations) }}
{{- $claim := (index $set.spec.volumeClaimTemplates 0).spec }}
{{- $_ := set $claim.resources.requests "storage" $values.storage.size }}
{{- with $values.storage.className }}
{{- $_ := set $claim "storageClassName" . }}
{{- end }}
{{- end }}
