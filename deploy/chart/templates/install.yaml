{{- /* The objects are those of deploy/install.yaml, the same that kubectl and kustomize apply. Values change some of their fields.
Values that earlier charts lacked may be missing, because helm upgrade --reuse-values ignores their defaults. */ -}}
{{- include "fleetgate.requireTemplates" . }}
{{- $namespace := include "fleetgate.namespace" . }}
{{- $account := dig "metadata" (dict) (lookup "v1" "ServiceAccount" $namespace "fleetgate") }}
{{- if $account.deletionTimestamp }}
{{- fail (printf "ServiceAccount %s/fleetgate of an earlier installation is still being deleted, so no replica could start: fleetgate check prints the commands that remove it" $namespace) }}
{{- end }}
{{- $last := dict }}
{{- range regexSplit "(?m)^---$" (include "fleetgate.file" (list . "install.yaml")) -1 }}
{{- $object := fromYaml . | toJson | replace "fleetgate-system" $namespace | fromJson }}
{{- if $object.kind }}
{{- if has $object.kind (list "CustomResourceDefinition" "Namespace") }}
{{- /* They contain the users' data. */}}
{{- include "fleetgate.metadata" (list $object.metadata nil (dict "helm.sh/resource-policy" "keep")) }}
{{- end }}
{{- if has (printf "%s/%s" $object.kind $object.metadata.name) (list "ServiceAccount/fleetgate" "ClusterRoleBinding/fleetgate-release") }}
{{- /* With them, the replicas remove their finalizer from GatewayClasses as they stop. Then they delete the binding. */}}
{{- include "fleetgate.metadata" (list $object.metadata nil (dict "helm.sh/resource-policy" "keep")) }}
{{- end }}
{{- include "fleetgate.metadata" (list $object.metadata $.Values.commonLabels $.Values.commonAnnotations) }}
{{- if eq $object.kind "StatefulSet" }}
{{- include "fleetgate.rateLimitSettings" (list $object $.Values $namespace) }}
{{- include "fleetgate.replicas" (list $object $.Values) }}
{{- include "fleetgate.spreadVoters" (list $object $.Values) }}
{{- end }}
{{- if and (eq $object.kind "ClusterRoleBinding") (eq $object.metadata.name "fleetgate-references") $.Values.rights.references }}
{{- range $.Values.rights.references }}
---
{{ toYaml (merge (dict "kind" "RoleBinding" "metadata" (dict "namespace" .)) $object) }}
{{- end }}
{{- else if and (eq $object.kind "ClusterRoleBinding") (eq $object.metadata.name "fleetgate-release") }}
{{- /* A replica of an earlier installation may be about to delete it. This annotation prevents that, if it is applied after the binding fleetgate-hold. */}}
{{- include "fleetgate.metadata" (list $object.metadata nil (dict "fleetgate.io/installed" "true")) }}
{{- $last = $object }}
{{- else if or (ne $object.kind "Namespace") (include "fleetgate.ownsNamespace" (list $.Release $namespace)) }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
{{- end }}
---
{{ toYaml $last }}
{{- define "fleetgate needs all of templates/install.yaml" }}{{ end }}
