# Writes an encrypted backup to a volume every night; see deploy/docs/backup.md. It has its own namespace, so that the
# backups outlive that of Fleetgate.
apiVersion: v1
kind: Namespace
metadata:
  name: fleetgate-backup
  labels:
    fleetgate.io/monitoring: allowed # the replicas' NetworkPolicy admits such namespaces to the admin port
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: backup, namespace: fleetgate-backup}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: fleetgate-backup}
rules:
- nonResourceURLs: [/v1/backup]
  verbs: [post]
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [fleetgate-ca] # to verify the replicas
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: fleetgate-backup}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: fleetgate-backup}
subjects:
- {kind: ServiceAccount, name: backup, namespace: fleetgate-backup}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: backups, namespace: fleetgate-backup}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 10Gi}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: backup, namespace: fleetgate-backup}
spec:
  schedule: 17 3 * * *
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          labels:
            app.kubernetes.io/name: fleetgate-backup
            sidecar.istio.io/inject: "false" # a sidecar can keep a Job from ending
        spec:
          serviceAccountName: backup
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            seccompProfile: {type: RuntimeDefault}
          containers:
          - name: backup
            image: fleetgate # that of the replicas
            args:
            - backup
            - /backups
            - --recipients-file=/etc/backup/recipients
            - --kubeconfig=/dev/null # an empty one stands for the pod's service account
            - --system-namespace=fleetgate-system
            - --server=fleetgate-0.fleetgate.fleetgate-system.svc:9901,fleetgate-1.fleetgate.fleetgate-system.svc:9901
            securityContext:
              allowPrivilegeEscalation: false
              readOnlyRootFilesystem: true
              capabilities: {drop: [ALL]}
            volumeMounts:
            - {name: backups, mountPath: /backups}
            - {name: recipients, mountPath: /etc/backup}
          volumes:
          - {name: backups, persistentVolumeClaim: {claimName: backups}}
          - {name: recipients, configMap: {name: recipients}}
