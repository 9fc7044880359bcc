{{- /* Prints the objects that run `fleetgate firewall`, for the given values. */ -}}
{{- define "fleetgate.firewall" }}
{{- $rules := dict "before.conf" (.firewall.rules | default "") "after.conf" (.firewall.rulesAfter | default "") }}
{{- $pods := "{app.kubernetes.io/name: fleetgate-firewall}" }}
{{- $monitors := (.monitoring).podMonitors | default dict }}
apiVersion: apps/v1
kind: Deployment
metadata: {name: fleetgate-firewall}
spec:
  replicas: {{ .firewall.replicas | default 2 }}
  strategy: {rollingUpdate: {maxUnavailable: 0}}
  selector: {matchLabels: {{ $pods }}}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: fleetgate-firewall
        # Envoys outside of a service mesh must reach it.
        sidecar.istio.io/inject: "false"
        istio.io/dataplane-mode: none
      # The rules are part of the pod, so a mistake in new rules cannot keep an old pod from restarting.
      annotations:
        {{- range $file, $text := $rules }}
        fleetgate.io/{{ $file }}: {{ toJson $text }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets: {{ .imagePullSecrets | default list | toJson }}
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
        {{- if not .omitUserIDs }}
        runAsUser: 65532
        runAsGroup: 65532
        {{- end }}
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector: {matchLabels: {{ $pods }}}
        matchLabelKeys: [pod-template-hash] # A rollout does not count the old pods.
      containers:
      - name: firewall
        image: {{ toJson .image }}
        args:
        - firewall
        - --listen=:9001
        - --health-listen=:9002
        - --rules=/rules/before.conf
        - --rules-after=/rules/after.conf
        {{- if .firewall.tlsSecret }}
        - --tls-dir=/tls
        {{- end }}
        ports: [{name: grpc-tls, containerPort: 9001}, {name: health, containerPort: 9002}]
        readinessProbe: {httpGet: {path: /ready, port: 9002}, periodSeconds: 5, timeoutSeconds: 5}
        livenessProbe: {httpGet: {path: /live, port: 9002}, timeoutSeconds: 10, failureThreshold: 6}
        resources: {{ .firewall.resources | default (dict "requests" (dict "cpu" "1" "memory" "640Mi") "limits" (dict "cpu" "2")) | toJson }}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        volumeMounts:
        - {name: rules, mountPath: /rules, readOnly: true}
        - {name: tmp, mountPath: /tmp}
        {{- if .firewall.tlsSecret }}
        - {name: tls, mountPath: /tls, readOnly: true}
        {{- end }}
      volumes:
      {{- with .firewall.tlsSecret }}
      - {name: tls, secret: {secretName: {{ toJson . }}}}
      {{- end }}
      - {name: tmp, emptyDir: {medium: Memory}} # Coraza keeps the files of a form here during its check.
      - name: rules
        downwardAPI:
          items:
          {{- range $file, $_ := $rules }}
          - {path: {{ $file }}, fieldRef: {fieldPath: "metadata.annotations['fleetgate.io/{{ $file }}']"}}
          {{- end }}
---
apiVersion: v1
kind: Service
metadata: {name: fleetgate-firewall}
spec:
  selector: {{ $pods }}
  ports:
  - {name: grpc, port: 9001}
  # The pods of v0.5.0 know no TLS. They have no port of this name, so they never become endpoints of this one.
  - {name: grpc-tls, port: 9443, targetPort: grpc-tls, appProtocol: fleetgate.io/firewall-tls}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: fleetgate-firewall}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {{ $pods }}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: fleetgate-firewall}
spec:
  podSelector: {matchLabels: {{ $pods }}}
  policyTypes: [Ingress]
  ingress:
  - ports: [{port: 9001}]
    from:
    - namespaceSelector: {}
      podSelector: {matchExpressions: [{key: fleetgate.io/fleet, operator: Exists}]}
  - ports: [{port: 9002}]
    from:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: {{ $monitors.prometheusNamespace | default "monitoring" | toJson }}}
{{- range .firewall.namespaces }}
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata: {name: fleetgate-firewall-for-{{ . }}}
spec:
  from: [{group: fleetgate.io, kind: AccessPolicy, namespace: {{ toJson . }}}]
  to: [{group: "", kind: Service, name: fleetgate-firewall}]
{{- end }}
{{- end }}
