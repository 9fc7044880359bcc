{{- /* Adds the rule of the value spreadVotersBy to the StatefulSet, and prints nothing. A firm rule for the same label
in the value placement takes its place, because Kubernetes allows only one. */ -}}
{{- define "fleetgate.spreadVoters" }}
{{- $set := index . 0 }}
{{- $values := index . 1 }}
{{- $key := $values.spreadVotersBy }}
{{- $voters := int $values.replicas }}
{{- $pod := $set.spec.template.spec }}
{{- $rules := $pod.topologySpreadConstraints | default list }}
{{- range $rules }}
{{- if and (eq (toString .topologyKey) (toString $key)) (eq (toString .whenUnsatisfiable) "DoNotSchedule") }}
{{- $key = "" }}
{{- end }}
{{- end }}
{{- if and $key (gt $voters 1) }}
{{- $most := div (sub $voters 1) 2 }}
{{- include "fleetgate.votersAreSpread" (list $set.metadata.namespace $key $voters $most) }}
{{- $selector := deepCopy $set.spec.selector }}
{{- if $values.nonVoters }}
{{- $isVoter := dict "key" "apps.kubernetes.io/pod-index" "operator" "In" "values" (until $voters | toStrings) }}
{{- $_ := set $selector "matchExpressions" (list $isVoter) }}
{{- end }}
{{- /* With as many domains as voters, the emptiest counts as 0, so maxSkew is simply the most voters of a zone. A rule
that balances would keep a pod from its volume as soon as the cluster gains or loses a zone. */}}
{{- $rule := dict "topologyKey" $key "maxSkew" $most "minDomains" $voters "whenUnsatisfiable" "DoNotSchedule" "labelSelector" $selector }}
{{- $_ := set $pod "topologySpreadConstraints" (append $rules $rule) }}
{{- end }}
{{- end }}

{{- /* Fails if the running voters break that rule, and prints nothing. Their volumes cannot move, so the first to restart
would stay Pending. helm template sees no cluster. */ -}}
{{- define "fleetgate.votersAreSpread" }}
{{- $key := index . 1 }}
{{- $most := index . 3 }}
{{- $places := dict }}
{{- range $i := until (index . 2) }}
{{- $name := printf "fleetgate-%d" $i }}
{{- with dig "spec" "nodeName" "" (lookup "v1" "Pod" (index $ 0) $name) }}
{{- with lookup "v1" "Node" "" . }}
{{- $place := dig "metadata" "labels" $key "" . }}
{{- if not $place }}
{{- fail (printf "spreadVotersBy: the node of %s has no label %s, so that pod would stay Pending: label the nodes, or set spreadVotersBy to \"\"" $name $key) }}
{{- end }}
{{- $_ := set $places $place (append (get $places $place | default list) $name) }}
{{- end }}
{{- end }}
{{- end }}
{{- range $place, $pods := $places }}
{{- if gt (len $pods) $most }}
{{- fail (printf "spreadVotersBy: the voters %s share %s=%s, and their volumes keep them there, so one would stay Pending: move it as deploy/docs/scaling.md shows, or set spreadVotersBy to \"\"" (join ", " $pods) $key $place) }}
{{- end }}
{{- end }}
{{- end }}
