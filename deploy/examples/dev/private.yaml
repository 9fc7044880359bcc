# A part of the site that asks for a password, and allows each address five requests a second.
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: private
  namespace: default
spec:
  parentRefs:
  - name: nginx-gateway
  rules:
  - matches:
    - path:
        type: PathPrefix
        value: /private
    filters: # while this policy is missing, the rule answers 500
    - {type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: private}}
    backendRefs:
    - name: nginx-service
      port: 8080
---
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata:
  name: private
  namespace: default
spec:
  authentication:
    basic:
      secretRef: {name: users}
      userHeader: X-User
  rateLimits:
  - {requests: 5, per: Second, by: {type: Address}}
---
apiVersion: v1
kind: Secret
metadata:
  name: users
  namespace: default
stringData:
  # The password is wonderland. `htpasswd -nB NAME` prints a line for another user.
  auth: |
    alice:$2y$05$Fleetgate0example0sale4FxM4orA68SBWzB3tDptO8LVCmJCtO.
