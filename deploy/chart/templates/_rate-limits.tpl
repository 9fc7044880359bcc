{{- /* Tells the replicas where Envoys reach the rate limit service, and prints nothing. */ -}}
{{- define "fleetgate.rateLimitSettings" }}
{{- $container := first (index . 0).spec.template.spec.containers }}
{{- $values := (index . 1).rateLimits | default dict }}
{{- $addresses := compact (list $values.address) }}
{{- if $values.enabled }}
{{- $scheme := ternary "grpc" "grpcs" (empty $values.tlsSecret) }}
{{- $addresses = append $addresses (printf "home=%s://fleetgate-ratelimit.%s.svc:8081" $scheme (index . 2)) }}
{{- end }}
{{- /* Variables and not flags, so that voters inherit them. */}}
{{- range $name, $value := dict "FLEETGATE_RATE_LIMIT_SERVICE" (join "," $addresses) "FLEETGATE_RATE_LIMIT_CA" $values.ca }}
{{- if $value }}
{{- $_ := set $container "env" (append $container.env (dict "name" $name "value" $value)) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Sets the values in an object of envoyproxy/ratelimit, and prints nothing. */ -}}
{{- define "fleetgate.rateLimitService" }}
{{- $object := index . 0 }}
{{- $values := index . 1 }}
{{- if eq $object.kind "Deployment" }}
{{- $pod := $object.spec.template.spec }}
{{- $container := first $pod.containers }}
{{- $_ := set $object.spec "replicas" ($values.replicas | default $object.spec.replicas) }}
{{- $_ := set $container "image" ($values.image | default $container.image) }}
{{- with $values.tlsSecret }}
{{- $_ := set $pod "volumes" (append $pod.volumes (dict "name" "tls" "secret" (dict "secretName" .))) }}
{{- $_ := set $container "volumeMounts" (append $container.volumeMounts (dict "name" "tls" "mountPath" "/tls" "readOnly" true)) }}
{{- range $name, $value := dict "USE_TLS" "true" "TLS_CERT" "/tls/tls.crt" "TLS_KEY" "/tls/tls.key" }}
{{- $_ := set $container "env" (append $container.env (dict "name" (print "GRPC_SERVER_" $name) "value" $value)) }}
{{- end }}
{{- end }}
{{- else if eq $object.kind "Service" }}
{{- include "fleetgate.metadata" (list $object.metadata nil $values.serviceAnnotations) }}
{{- $_ := set $object.spec "type" ($values.serviceType | default "ClusterIP") }}
{{- if ne $object.spec.type "ClusterIP" }}
{{- if not $values.allowFrom }}
{{- fail "rateLimits.allowFrom is empty, and the service does not authenticate: list the address ranges of your other clusters" }}
{{- end }}
{{- /* The NetworkPolicy must see the addresses of clients. */}}
{{- $_ := set $object.spec "externalTrafficPolicy" "Local" }}
{{- end }}
{{- if eq $object.spec.type "LoadBalancer" }}
{{- $_ := set $object.spec "loadBalancerSourceRanges" $values.allowFrom }}
{{- end }}
{{- else if eq $object.kind "NetworkPolicy" }}
{{- $rule := first $object.spec.ingress }}
{{- range $values.allowFrom }}
{{- $_ := set $rule "from" (append $rule.from (dict "ipBlock" (dict "cidr" .))) }}
{{- end }}
{{- end }}
{{- end }}
