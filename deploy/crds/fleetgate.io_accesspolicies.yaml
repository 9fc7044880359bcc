---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  labels:
    gateway.networking.k8s.io/policy: inherited
  name: accesspolicies.fleetgate.io
spec:
  group: fleetgate.io
  names:
    categories:
    - gateway-api
    kind: AccessPolicy
    listKind: AccessPolicyList
    plural: accesspolicies
    singular: accesspolicy
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.ancestors[*].conditions[?(@.type=="Accepted")].status
      name: Accepted
      type: string
    - jsonPath: .status.ancestors[*].conditions[?(@.type=="Programmed")].status
      name: Programmed
      type: string
    - jsonPath: .spec.mode
      name: Mode
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          AccessPolicy controls who may send requests, and how often. A request must pass the policies of its Gateway, its
          ListenerSet and its route. If a policy is invalid, its targets answer 500.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: AccessPolicySpec lists the checks that a request must pass.
            properties:
              absentClaims:
                description: |-
                  absentClaims says whether a Deny rule or a rate limit matches a token or session that lacks the claim in its
                  match. With Match it matches, and with Ignore it does not. The default is Ignore, with a warning in the status.
                enum:
                - Match
                - Ignore
                type: string
              addresses:
                description: addresses allows or denies requests by the client's IP
                  address.
                minProperties: 1
                properties:
                  allow:
                    description: allow lists the only IP addresses and CIDR ranges
                      that are allowed. The default is all addresses.
                    items:
                      maxLength: 49
                      type: string
                      x-kubernetes-validations:
                      - message: must be an address or a range, such as 192.0.2.0/24
                        rule: self.matches('^(((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:]+(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$')
                    maxItems: 256
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  deny:
                    description: deny lists IP addresses and CIDR ranges that are
                      denied, even if allow includes them.
                    items:
                      maxLength: 49
                      type: string
                      x-kubernetes-validations:
                      - message: must be an address or a range, such as 192.0.2.0/24
                        rule: self.matches('^(((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:]+(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$')
                    maxItems: 256
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              authentication:
                description: authentication lists the methods by which clients authenticate.
                minProperties: 1
                properties:
                  apiKey:
                    description: apiKey requires one of the API keys in a Secret.
                    properties:
                      clientHeader:
                        description: |-
                          clientHeader is the header in which backends get the client's name. It replaces a client's own header of that
                          name. The default is no header.
                        maxLength: 256
                        minLength: 1
                        pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                        type: string
                      forwardCredentials:
                        description: forwardCredentials passes the API key on to the
                          backend.
                        type: boolean
                      from:
                        description: |-
                          from lists the places in a request where Envoy looks for the API key. The first key that is found is checked. The
                          default is the header X-API-Key, and then Authorization.
                        items:
                          description: APIKeySource is exactly one place in a request.
                          maxProperties: 1
                          minProperties: 1
                          properties:
                            cookie:
                              description: cookie is the name of a cookie.
                              maxLength: 128
                              pattern: ^[A-Za-z0-9._~-]+$
                              type: string
                            header:
                              description: header is the name of a header. In Authorization,
                                the key follows the word Bearer.
                              maxLength: 256
                              minLength: 1
                              pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                              type: string
                            query:
                              description: query is the name of a query parameter.
                              maxLength: 128
                              pattern: ^[A-Za-z0-9._~-]+$
                              type: string
                          type: object
                        maxItems: 8
                        type: array
                        x-kubernetes-list-type: atomic
                      secretRef:
                        description: |-
                          secretRef names a Secret with one entry for each client. The entry's key is the client's name, and its value is
                          the API key.
                        properties:
                          name:
                            description: name is the name of the Secret.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                    required:
                    - secretRef
                    type: object
                  basic:
                    description: basic requires a user name and password from an htpasswd
                      file.
                    properties:
                      forwardCredentials:
                        description: forwardCredentials passes the Authorization header
                          on to the backend.
                        type: boolean
                      realm:
                        description: realm is the name under which browsers remember
                          the password. The default is Restricted.
                        maxLength: 128
                        pattern: ^[ !#-\[\]-~]*$
                        type: string
                      secretRef:
                        description: secretRef names a Secret with an htpasswd file.
                          The default key is auth, .htpasswd, or the Secret's only
                          key.
                        properties:
                          key:
                            description: key is the key in the object's data. It can
                              be left out if the object has only one key, except in
                              clientIDRef.
                            maxLength: 253
                            type: string
                          name:
                            description: name is the name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      userHeader:
                        description: |-
                          userHeader is the header in which backends get the user's name. It replaces a client's own header of that name.
                          The default is no header.
                        maxLength: 256
                        minLength: 1
                        pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                        type: string
                    required:
                    - secretRef
                    type: object
                  forward:
                    description: forward lets an external authorization server decide
                      about each request (forward auth).
                    properties:
                      backendRef:
                        description: |-
                          backendRef is the authorization server. A server in another namespace needs a ReferenceGrant from the kind
                          AccessPolicy.
                        properties:
                          group:
                            default: ""
                            description: |-
                              Group is the group of the referent. For example, "gateway.networking.k8s.io".
                              When unspecified or empty string, core API group is inferred.
                            maxLength: 253
                            pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                            type: string
                          kind:
                            default: Service
                            description: |-
                              Kind is the Kubernetes resource kind of the referent. For example
                              "Service".

                              Defaults to "Service" when not specified.

                              ExternalName services can refer to CNAME DNS records that may live
                              outside of the cluster and as such are difficult to reason about in
                              terms of conformance. They also may not be safe to forward to (see
                              CVE-2021-25740 for more information). Implementations SHOULD NOT
                              support ExternalName Services.

                              Support: Core (Services with a type other than ExternalName)

                              Support: Implementation-specific (Services with type ExternalName)
                            maxLength: 63
                            minLength: 1
                            pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                            type: string
                          name:
                            description: Name is the name of the referent.
                            maxLength: 253
                            minLength: 1
                            type: string
                          namespace:
                            description: |-
                              Namespace is the namespace of the backend. When unspecified, the local
                              namespace is inferred.

                              Note that when a namespace different than the local namespace is specified,
                              a ReferenceGrant object is required in the referent namespace to allow that
                              namespace's owner to accept the reference. See the ReferenceGrant
                              documentation for details.

                              Support: Core
                            maxLength: 63
                            minLength: 1
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                            type: string
                          port:
                            description: |-
                              Port specifies the destination port number to use for this resource.
                              Port is required when the referent is a Kubernetes Service. In this
                              case, the port number is the service port number, not the target port.
                              For other resources, destination port might be derived from the referent
                              resource or this field.
                            format: int32
                            maximum: 65535
                            minimum: 1
                            type: integer
                        required:
                        - name
                        type: object
                        x-kubernetes-validations:
                        - message: Must have port for Service reference
                          rule: '(size(self.group) == 0 && self.kind == ''Service'')
                            ? has(self.port) : true'
                      path:
                        description: path is the path of the auth check, such as /oauth2/auth.
                          It may have a query. The default is /.
                        maxLength: 1024
                        pattern: ^/
                        type: string
                      requestHeaders:
                        description: |-
                          requestHeaders are further headers to send to the server. The server always gets Authorization, Cookie, Accept
                          and a few other common headers.
                        items:
                          maxLength: 256
                          pattern: ^[-A-Za-z0-9_.]+$
                          type: string
                        maxItems: 32
                        type: array
                        x-kubernetes-list-type: set
                      responseHeaders:
                        description: |-
                          responseHeaders are the headers of the server's response that the backend gets. Envoy removes a client's own
                          headers with these names, except Authorization and Cookie.
                        items:
                          maxLength: 256
                          pattern: ^[-A-Za-z0-9_.]+$
                          type: string
                        maxItems: 32
                        type: array
                        x-kubernetes-list-type: set
                      signIn:
                        description: signIn redirects browsers to a sign-in page if
                          the server answers 401.
                        properties:
                          returnParameter:
                            description: |-
                              returnParameter is the query parameter that passes the original URL to the sign-in page, or only its path and
                              query if url is a path. The default is rd.
                            maxLength: 64
                            type: string
                          url:
                            description: url is the address of the sign-in page. It
                              can also be a path on the request's host, such as /oauth2/start.
                            maxLength: 2048
                            pattern: ^(https?://[^/]|/[^/]|/$)
                            type: string
                        required:
                        - url
                        type: object
                    required:
                    - backendRef
                    type: object
                  jwt:
                    description: jwt requires a JSON Web Token. A request without
                      a valid token gets 401.
                    properties:
                      allowNoExpiry:
                        description: |-
                          allowNoExpiry accepts tokens without the claim exp. These tokens stay valid as long as their signing key is
                          trusted.
                        type: boolean
                      audiences:
                        description: |-
                          audiences lists the accepted values of the claim aud. Without this field, the issuer's tokens for other
                          applications are valid too. The default is any audience.
                        items:
                          maxLength: 1024
                          minLength: 1
                          type: string
                        maxItems: 16
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                      claimHeaders:
                        description: claimHeaders copy claims into request headers
                          for the backend.
                        items:
                          description: ClaimHeader copies a claim into a request header.
                            A header of that name from the client is always removed.
                          properties:
                            claim:
                              description: claim is the name of the claim, written
                                as in spec.claims. A list or an object is sent as
                                JSON in base64.
                              maxLength: 256
                              minLength: 1
                              type: string
                            header:
                              description: header is the name of the header.
                              maxLength: 128
                              pattern: ^[A-Za-z0-9-]+$
                              type: string
                          required:
                          - claim
                          - header
                          type: object
                        maxItems: 16
                        type: array
                        x-kubernetes-list-map-keys:
                        - header
                        x-kubernetes-list-type: map
                      forwardToken:
                        description: |-
                          forwardToken passes the token on to later policies and to the backend. It cannot be false if from names a cookie.
                          The default is true.
                        type: boolean
                      from:
                        description: |-
                          from lists the places in a request where Envoy looks for the token. It validates the first token that it finds,
                          and removes different tokens from the other places. The default is the header Authorization, after "Bearer ".
                        items:
                          description: TokenSource is one place in a request.
                          properties:
                            cookie:
                              description: cookie is the name of a cookie.
                              maxLength: 128
                              pattern: ^[A-Za-z0-9._-]+$
                              type: string
                            header:
                              description: header is the name of a header.
                              maxLength: 128
                              pattern: ^[A-Za-z0-9_-]+$
                              type: string
                            prefix:
                              description: prefix is the text before the token in
                                the header, such as "Bearer ".
                              maxLength: 64
                              pattern: ^[ -~]+$
                              type: string
                            query:
                              description: query is the name of a query parameter.
                                Envoy's default access logs omit the query, but other
                                logs may show it.
                              maxLength: 128
                              pattern: ^[A-Za-z0-9._-]+$
                              type: string
                          type: object
                          x-kubernetes-validations:
                          - message: set one of header, cookie and query
                            rule: '[has(self.header), has(self.cookie), has(self.query)].filter(x,
                              x).size() == 1'
                          - message: prefix needs header
                            rule: '!has(self.prefix) || has(self.header)'
                        maxItems: 4
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                      issuer:
                        description: issuer is the value that the claim iss must have.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      keys:
                        description: keys are the issuer's public keys.
                        properties:
                          caConfigMapRef:
                            description: |-
                              caConfigMapRef names a ConfigMap with the CA certificates in PEM that verify url, in place of the system's CAs.
                              The default key is ca.crt.
                            properties:
                              key:
                                description: key is the key in the object's data.
                                  It can be left out if the object has only one key,
                                  except in clientIDRef.
                                maxLength: 253
                                type: string
                              name:
                                description: name is the name of the object.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                          configMapRef:
                            description: configMapRef names a ConfigMap with a JSON
                              Web Key Set, or with public keys in PEM. The default
                              key is jwks.
                            properties:
                              key:
                                description: key is the key in the object's data.
                                  It can be left out if the object has only one key,
                                  except in clientIDRef.
                                maxLength: 253
                                type: string
                              name:
                                description: name is the name of the object.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                          url:
                            description: url is the https URL of a JSON Web Key Set
                              (JWKS), which each Envoy pod fetches.
                            maxLength: 1024
                            pattern: ^(https://[^/\s]|http://(localhost|127\.0\.0\.1)([:/]|$))
                            type: string
                        type: object
                        x-kubernetes-validations:
                        - message: set either url or configMapRef
                          rule: has(self.url) != has(self.configMapRef)
                        - message: caConfigMapRef needs url
                          rule: '!has(self.caConfigMapRef) || has(self.url)'
                      optional:
                        description: optional allows requests without a token, which
                          get no claimHeaders. An invalid token still gets 401.
                        type: boolean
                      otherIssuers:
                        description: |-
                          otherIssuers lists more trusted issuers, each with its own audiences and keys. The remaining fields of jwt apply
                          to all issuers.
                        items:
                          description: Issuer is a further issuer of tokens.
                          properties:
                            audiences:
                              description: |-
                                audiences lists the accepted values of the claim aud. Without this field, the issuer's tokens for other
                                applications are valid too. The default is any audience.
                              items:
                                maxLength: 1024
                                minLength: 1
                                type: string
                              maxItems: 16
                              minItems: 1
                              type: array
                              x-kubernetes-list-type: atomic
                            issuer:
                              description: issuer is the value of the claim iss.
                              maxLength: 1024
                              minLength: 1
                              type: string
                            keys:
                              description: keys are this issuer's public keys.
                              properties:
                                caConfigMapRef:
                                  description: |-
                                    caConfigMapRef names a ConfigMap with the CA certificates in PEM that verify url, in place of the system's CAs.
                                    The default key is ca.crt.
                                  properties:
                                    key:
                                      description: key is the key in the object's
                                        data. It can be left out if the object has
                                        only one key, except in clientIDRef.
                                      maxLength: 253
                                      type: string
                                    name:
                                      description: name is the name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - name
                                  type: object
                                configMapRef:
                                  description: configMapRef names a ConfigMap with
                                    a JSON Web Key Set, or with public keys in PEM.
                                    The default key is jwks.
                                  properties:
                                    key:
                                      description: key is the key in the object's
                                        data. It can be left out if the object has
                                        only one key, except in clientIDRef.
                                      maxLength: 253
                                      type: string
                                    name:
                                      description: name is the name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - name
                                  type: object
                                url:
                                  description: url is the https URL of a JSON Web
                                    Key Set (JWKS), which each Envoy pod fetches.
                                  maxLength: 1024
                                  pattern: ^(https://[^/\s]|http://(localhost|127\.0\.0\.1)([:/]|$))
                                  type: string
                              type: object
                              x-kubernetes-validations:
                              - message: set either url or configMapRef
                                rule: has(self.url) != has(self.configMapRef)
                              - message: caConfigMapRef needs url
                                rule: '!has(self.caConfigMapRef) || has(self.url)'
                          required:
                          - issuer
                          - keys
                          type: object
                        maxItems: 7
                        minItems: 1
                        type: array
                        x-kubernetes-list-map-keys:
                        - issuer
                        x-kubernetes-list-type: map
                    required:
                    - issuer
                    - keys
                    type: object
                    x-kubernetes-validations:
                    - message: a token in a cookie is always forwarded
                      rule: '!has(self.forwardToken) || self.forwardToken || !has(self.from)
                        || self.from.all(f, !has(f.cookie))'
                    - message: otherIssuers repeats issuer
                      rule: '!has(self.otherIssuers) || self.otherIssuers.all(o, o.issuer
                        != self.issuer)'
                  oidc:
                    description: oidc sends browsers to an OpenID Connect provider
                      to log in.
                    properties:
                      afterLogoutPath:
                        description: |-
                          afterLogoutPath is the path to which browsers return after a logout. Register its URL at the provider. By
                          default, browsers stay at the provider.
                        maxLength: 256
                        pattern: ^/([A-Za-z0-9._~-]+/?)*$
                        type: string
                      caConfigMapRef:
                        description: |-
                          caConfigMapRef names a ConfigMap with the CA certificates in PEM that verify the provider, in place of the
                          system's CAs. The default key is ca.crt.
                        properties:
                          key:
                            description: key is the key in the object's data. It can
                              be left out if the object has only one key, except in
                              clientIDRef.
                            maxLength: 253
                            type: string
                          name:
                            description: name is the name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      callbackPath:
                        description: |-
                          callbackPath is the path of the redirect URI, on the host of the original request. The default is
                          /oauth2/NAMESPACE/NAME/callback, with the namespace and name of the policy.
                        maxLength: 256
                        pattern: ^(/\.?[A-Za-z0-9_~-][A-Za-z0-9._~-]*)+$
                        type: string
                      claimHeaders:
                        description: claimHeaders copy the user's claims into request
                          headers for the backend.
                        items:
                          description: ClaimHeader copies a claim into a request header.
                            A header of that name from the client is always removed.
                          properties:
                            claim:
                              description: claim is the name of the claim, written
                                as in spec.claims. A list or an object is sent as
                                JSON in base64.
                              maxLength: 256
                              minLength: 1
                              type: string
                            header:
                              description: header is the name of the header.
                              maxLength: 128
                              pattern: ^[A-Za-z0-9-]+$
                              type: string
                          required:
                          - claim
                          - header
                          type: object
                        maxItems: 16
                        type: array
                        x-kubernetes-list-map-keys:
                        - header
                        x-kubernetes-list-type: map
                      clientID:
                        description: clientID is the client ID that the provider has
                          issued for the application.
                        maxLength: 256
                        minLength: 1
                        type: string
                      clientIDRef:
                        description: clientIDRef names a Secret with the client ID,
                          in place of clientID. The default key is client-id.
                        properties:
                          key:
                            description: key is the key in the object's data. It can
                              be left out if the object has only one key, except in
                              clientIDRef.
                            maxLength: 253
                            type: string
                          name:
                            description: name is the name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      forwardAccessToken:
                        description: forwardAccessToken sends the user's access token
                          to the backend, in the header Authorization.
                        type: boolean
                      issuer:
                        description: |-
                          issuer is the https URL of the provider, as in the claim iss of its tokens. A final slash does not matter. Each
                          Envoy pod finds the provider's endpoints by OIDC discovery.
                        maxLength: 1024
                        pattern: ^(https://[^/\s]|http://(localhost|127\.0\.0\.1)([:/]|$))
                        type: string
                      loginParameters:
                        additionalProperties:
                          type: string
                        description: |-
                          loginParameters are added to the URL of the provider's login page, such as prompt: consent. They cannot replace
                          the parameters of the protocol, such as scope or state. Users can edit that URL, so they do not restrict access.
                        maxProperties: 16
                        type: object
                        x-kubernetes-validations:
                        - message: must not set a parameter of the protocol, such
                            as scope or state
                          rule: '![''client_id'', ''client_secret'', ''code_challenge'',
                            ''code_challenge_method'', ''nonce'', ''redirect_uri'',
                            ''request'', ''request_uri'', ''response_mode'', ''response_type'',
                            ''scope'', ''state''].exists(name, name in self)'
                      logoutPath:
                        description: |-
                          logoutPath is the path at which a user logs out, also at the provider. The default is
                          /oauth2/NAMESPACE/NAME/logout.
                        maxLength: 256
                        pattern: ^(/\.?[A-Za-z0-9_~-][A-Za-z0-9._~-]*)+$
                        type: string
                      scopes:
                        description: |-
                          scopes are requested in addition to openid. The default is profile and email. Many providers issue refresh tokens
                          only for offline_access.
                        items:
                          maxLength: 256
                          pattern: ^[!#-\[\]-~]+$
                          type: string
                        maxItems: 32
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                      secretRef:
                        description: |-
                          secretRef names a Secret with the client secret. Changing the client secret ends all sessions. The default key is
                          client-secret.
                        properties:
                          key:
                            description: key is the key in the object's data. It can
                              be left out if the object has only one key, except in
                              clientIDRef.
                            maxLength: 253
                            type: string
                          name:
                            description: name is the name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      sessionLifetime:
                        description: |-
                          sessionLifetime is how long a session lasts after the login. Refreshing its tokens does not extend it. The
                          default is 24h.
                        maxLength: 28
                        pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                        type: string
                        x-kubernetes-validations:
                        - message: must be between 5m and 720h
                          rule: duration(self) >= duration('5m') && duration(self)
                            <= duration('720h')
                    required:
                    - issuer
                    - secretRef
                    type: object
                    x-kubernetes-validations:
                    - message: set either clientID or clientIDRef
                      rule: has(self.clientID) != has(self.clientIDRef)
                type: object
                x-kubernetes-validations:
                - message: set either oidc or forward
                  rule: '!has(self.oidc) || !has(self.forward)'
                - message: an optional token cannot be combined with another authentication
                    method
                  rule: '!has(self.jwt) || !has(self.jwt.optional) || !self.jwt.optional
                    || !(has(self.oidc) || has(self.basic) || has(self.apiKey) ||
                    has(self.forward))'
              claims:
                description: |-
                  claims are conditions that the client's token or OIDC session must all meet. They are not checked for a request
                  that is allowed without a token or session.
                items:
                  description: Claim is a condition on a claim of a token. A request
                    that does not meet it gets 403.
                  properties:
                    anyOf:
                      description: |-
                        anyOf lists the matching values. The claim must equal one value, or be a list that contains one. The claims scope
                        and scp are split at spaces.
                      items:
                        maxLength: 256
                        minLength: 1
                        type: string
                      maxItems: 64
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    name:
                      description: |-
                        name is the name of the claim. A dot selects a nested claim, as in realm_access.roles. A name with a slash, such
                        as https://example.com/roles, is not split at dots. In other names, write \. for a literal dot.
                      maxLength: 256
                      minLength: 1
                      type: string
                  required:
                  - anyOf
                  - name
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              firewall:
                description: |-
                  firewall lets a web application firewall inspect the requests that pass the other checks. A request that its
                  rules refuse gets 403. All requests get 503 while the firewall does not answer.
                properties:
                  backendRef:
                    description: |-
                      backendRef is the server that runs `fleetgate firewall`. A server in another namespace needs a ReferenceGrant
                      from the kind AccessPolicy. In a global policy, it is a Service that every selected cluster must have.
                    properties:
                      group:
                        default: ""
                        description: |-
                          Group is the group of the referent. For example, "gateway.networking.k8s.io".
                          When unspecified or empty string, core API group is inferred.
                        maxLength: 253
                        pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                        type: string
                      kind:
                        default: Service
                        description: |-
                          Kind is the Kubernetes resource kind of the referent. For example
                          "Service".

                          Defaults to "Service" when not specified.

                          ExternalName services can refer to CNAME DNS records that may live
                          outside of the cluster and as such are difficult to reason about in
                          terms of conformance. They also may not be safe to forward to (see
                          CVE-2021-25740 for more information). Implementations SHOULD NOT
                          support ExternalName Services.

                          Support: Core (Services with a type other than ExternalName)

                          Support: Implementation-specific (Services with type ExternalName)
                        maxLength: 63
                        minLength: 1
                        pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                        type: string
                      name:
                        description: Name is the name of the referent.
                        maxLength: 253
                        minLength: 1
                        type: string
                      namespace:
                        description: |-
                          Namespace is the namespace of the backend. When unspecified, the local
                          namespace is inferred.

                          Note that when a namespace different than the local namespace is specified,
                          a ReferenceGrant object is required in the referent namespace to allow that
                          namespace's owner to accept the reference. See the ReferenceGrant
                          documentation for details.

                          Support: Core
                        maxLength: 63
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                        type: string
                      port:
                        description: |-
                          Port specifies the destination port number to use for this resource.
                          Port is required when the referent is a Kubernetes Service. In this
                          case, the port number is the service port number, not the target port.
                          For other resources, destination port might be derived from the referent
                          resource or this field.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                    required:
                    - name
                    type: object
                    x-kubernetes-validations:
                    - message: Must have port for Service reference
                      rule: '(size(self.group) == 0 && self.kind == ''Service'') ?
                        has(self.port) : true'
                  exemptions:
                    description: exemptions turn off rules of the firewall. They have
                      no effect on any other policy.
                    items:
                      description: FirewallExemption turns off some rules of a firewall,
                        for whole requests or for the parts that it names.
                      properties:
                        arguments:
                          description: |-
                            arguments names the exempt values of a query, a form or JSON, such as json.user.password. In all names, case is
                            ignored, and * stands for any text.
                          items:
                            maxLength: 128
                            minLength: 1
                            type: string
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        cookies:
                          description: cookies names the exempt cookies.
                          items:
                            maxLength: 128
                            minLength: 1
                            type: string
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        fromRules:
                          description: fromRules are the IDs of the rules that skip
                            the named arguments, cookies and headers. The default
                            is all rules.
                          items:
                            format: int32
                            maximum: 999999999
                            minimum: 1
                            type: integer
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        headers:
                          description: headers names the exempt headers.
                          items:
                            maxLength: 128
                            minLength: 1
                            type: string
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        route:
                          description: route limits the exemption to the requests
                            of one route. The default is all requests.
                          properties:
                            kind:
                              description: kind is HTTPRoute or GRPCRoute. The default
                                is HTTPRoute.
                              enum:
                              - HTTPRoute
                              - GRPCRoute
                              type: string
                            name:
                              description: name is the route's name.
                              maxLength: 253
                              minLength: 1
                              type: string
                            namespace:
                              description: namespace is the route's namespace. The
                                default is the policy's namespace.
                              maxLength: 63
                              minLength: 1
                              pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                              type: string
                          required:
                          - name
                          type: object
                        rules:
                          description: rules are the IDs of the rules that are off
                            for whole requests, as the access log shows them.
                          items:
                            format: int32
                            maximum: 999999999
                            minimum: 1
                            type: integer
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                      x-kubernetes-validations:
                      - message: set either rules, or arguments, cookies or headers
                          with optional fromRules
                        rule: 'has(self.rules) ? !has(self.fromRules) && !has(self.arguments)
                          && !has(self.cookies) && !has(self.headers) : has(self.arguments)
                          || has(self.cookies) || has(self.headers)'
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                  largerBodies:
                    description: |-
                      largerBodies says what happens to a request whose body exceeds maxBody. With Refuse, it gets 413. With
                      CheckHeaders, its body passes uninspected. The default is Refuse.
                    enum:
                    - Refuse
                    - CheckHeaders
                    type: string
                  maxBody:
                    description: |-
                      maxBody is the size of the largest body that is inspected, at most 128Ki. With 0, only headers are inspected.
                      Binary bodies, such as those of gRPC and images, are neither inspected nor limited, unless they begin like JSON,
                      XML or a form. The default is 64Ki.
                    pattern: ^[0-9]{1,6}(Ki|k)?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be from 0 to 128Ki
                      rule: type(self) == string || self >= 0 && self <= 131072
                required:
                - backendRef
                type: object
              global:
                description: |-
                  global applies the policy to the Gateways of all member clusters, in addition to their own policies. The policy
                  must be in the home cluster, in the installation's namespace. After an invalid edit, the last valid version stays
                  in force.
                properties:
                  clusterSelector:
                    description: |-
                      clusterSelector selects member clusters by label. Each cluster has its name in the label fleetgate.io/cluster.
                      The default is all clusters.
                    properties:
                      matchExpressions:
                        description: matchExpressions is a list of label selector
                          requirements. The requirements are ANDed.
                        items:
                          description: |-
                            A label selector requirement is a selector that contains values, a key, and an operator that
                            relates the key and values.
                          properties:
                            key:
                              description: key is the label key that the selector
                                applies to.
                              type: string
                            operator:
                              description: |-
                                operator represents a key's relationship to a set of values.
                                Valid operators are In, NotIn, Exists and DoesNotExist.
                              type: string
                            values:
                              description: |-
                                values is an array of string values. If the operator is In or NotIn,
                                the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                the values array must be empty. This array is replaced during a strategic
                                merge patch.
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - key
                          - operator
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      matchLabels:
                        additionalProperties:
                          type: string
                        description: |-
                          matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                          map is equivalent to an element of matchExpressions, whose key field is "key", the
                          operator is "In", and the values array contains only "value". The requirements are ANDed.
                        type: object
                    type: object
                    x-kubernetes-map-type: atomic
                  emergency:
                    description: emergency sends each version of the policy to all
                      clusters at once, and does not count what it refuses.
                    type: boolean
                  gatewaySelector:
                    description: gatewaySelector selects Gateways by label. A Gateway's
                      owner can change its labels. The default is all Gateways.
                    properties:
                      matchExpressions:
                        description: matchExpressions is a list of label selector
                          requirements. The requirements are ANDed.
                        items:
                          description: |-
                            A label selector requirement is a selector that contains values, a key, and an operator that
                            relates the key and values.
                          properties:
                            key:
                              description: key is the label key that the selector
                                applies to.
                              type: string
                            operator:
                              description: |-
                                operator represents a key's relationship to a set of values.
                                Valid operators are In, NotIn, Exists and DoesNotExist.
                              type: string
                            values:
                              description: |-
                                values is an array of string values. If the operator is In or NotIn,
                                the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                the values array must be empty. This array is replaced during a strategic
                                merge patch.
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - key
                          - operator
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      matchLabels:
                        additionalProperties:
                          type: string
                        description: |-
                          matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                          map is equivalent to an element of matchExpressions, whose key field is "key", the
                          operator is "In", and the values array contains only "value". The requirements are ANDed.
                        type: object
                    type: object
                    x-kubernetes-map-type: atomic
                  maxRefusedPercent:
                    description: |-
                      maxRefusedPercent takes a new version back if, at a Gateway, it refuses more than this share of the requests
                      that the previous version allowed. Only 100 allows a version that denies every request. The default is 10.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                  soakSeconds:
                    description: |-
                      soakSeconds is how long a wave of clusters must run a new version before the next wave gets it. The default is
                      10.
                    format: int32
                    maximum: 3600
                    minimum: 0
                    type: integer
                  until:
                    description: until is the time at which the policy expires, such
                      as 2030-01-31T18:00:00Z. The default is no expiry.
                    format: date-time
                    type: string
                type: object
                x-kubernetes-map-type: atomic
              mode:
                description: |-
                  mode is Enforce, or Report for shadow mode. In Report mode, the policy only counts and logs the requests that it
                  would deny. It changes no request, replaces no other policy, and does not fail closed if it is invalid. The
                  default is Enforce.
                enum:
                - Enforce
                - Report
                type: string
              public:
                description: public makes a policy that allows all requests. Use it
                  to exempt one listener or rule from a wider policy.
                type: boolean
              rateLimits:
                description: rateLimits limit how often clients may send requests.
                  A request that exceeds any limit gets 429.
                items:
                  description: RateLimit limits the number of requests in a period.
                  properties:
                    by:
                      description: |-
                        by is the key that identifies a client, so that each client has its own counter. The default is one counter for
                        all requests.
                      properties:
                        name:
                          description: name is the name of the header or claim. A
                            claim is written as in spec.claims.
                          maxLength: 256
                          minLength: 1
                          pattern: ^[A-Za-z0-9_.:/@#~+\\-]+$
                          type: string
                        type:
                          description: |-
                            type is Address for the client's IPv4 address or IPv6 /64 network, Header for a header of the request, or Claim
                            for a claim of the token that this policy has validated.
                          enum:
                          - Address
                          - Header
                          - Claim
                          type: string
                      required:
                      - type
                      type: object
                      x-kubernetes-validations:
                      - message: the types Header and Claim need a name, and Address
                          has none
                        rule: has(self.name) == (self.type != 'Address')
                      - message: the name of a header consists of letters, digits,
                          '-', '_' and '.'
                        rule: self.type != 'Header' || !has(self.name) || self.name.matches('^[A-Za-z0-9_.-]+$')
                    match:
                      description: match selects the requests that count towards the
                        limit. The default is all requests.
                      minProperties: 1
                      properties:
                        addresses:
                          description: addresses matches a client with any of these
                            IP addresses, or in any of these CIDR ranges.
                          items:
                            maxLength: 49
                            pattern: ^(((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:]+(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$
                            type: string
                          maxItems: 256
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        claims:
                          description: |-
                            claims matches a request whose token or session meets all of these conditions. Only a token or session that this
                            policy has validated counts.
                          items:
                            description: Claim is a condition on a claim of a token.
                              A request that does not meet it gets 403.
                            properties:
                              anyOf:
                                description: |-
                                  anyOf lists the matching values. The claim must equal one value, or be a list that contains one. The claims scope
                                  and scp are split at spaces.
                                items:
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                                maxItems: 64
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                              name:
                                description: |-
                                  name is the name of the claim. A dot selects a nested claim, as in realm_access.roles. A name with a slash, such
                                  as https://example.com/roles, is not split at dots. In other names, write \. for a literal dot.
                                maxLength: 256
                                minLength: 1
                                type: string
                            required:
                            - anyOf
                            - name
                            type: object
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        headers:
                          description: headers matches a request that meets all of
                            these conditions on headers.
                          items:
                            description: HeaderMatch is a condition on a header of
                              the request.
                            properties:
                              anyOf:
                                description: |-
                                  anyOf matches a header that equals any of these values. Without anyOf and contains, the header only has to be
                                  present.
                                items:
                                  maxLength: 256
                                  pattern: ^[!-~]([ -~]*[!-~])?$
                                  type: string
                                maxItems: 16
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                              contains:
                                description: |-
                                  contains matches a header whose value contains any of these strings. Deny rules and rate limits ignore case.
                                  Allow rules and skipAuthentication do not.
                                items:
                                  maxLength: 256
                                  pattern: ^[!-~]([ -~]*[!-~])?$
                                  type: string
                                maxItems: 16
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                              name:
                                description: name is the name of the header. It cannot
                                  be Host.
                                maxLength: 128
                                pattern: ^[A-Za-z0-9_.-]+$
                                type: string
                            required:
                            - name
                            type: object
                            x-kubernetes-validations:
                            - message: set either anyOf or contains
                              rule: '!has(self.anyOf) || !has(self.contains)'
                          maxItems: 8
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        methods:
                          description: methods matches a request with any of these
                            HTTP methods.
                          items:
                            maxLength: 32
                            pattern: ^[A-Z][A-Z_-]*$
                            type: string
                            x-kubernetes-validations:
                            - message: a method is written in upper case, like DELETE;
                                to match all, leave methods out
                              rule: self == self.upperAscii() && !self.contains('*')
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        paths:
                          description: paths matches a request whose path matches
                            any entry.
                          items:
                            description: PathMatch is either a prefix or a whole path.
                              Characters outside of ASCII, and spaces, are percent-encoded.
                            maxProperties: 1
                            minProperties: 1
                            properties:
                              exact:
                                description: exact matches one path, with any query.
                                maxLength: 256
                                pattern: ^/([-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$
                                type: string
                                x-kubernetes-validations:
                                - message: 'a path begins with a slash, and has no
                                    wildcard or query: for /admin and all below it,
                                    write prefix: /admin'
                                  rule: self.startsWith('/') && !self.contains('*')
                                    && !self.contains('?')
                              prefix:
                                description: 'prefix matches whole segments: /admin
                                  matches /admin and /admin/users, but not /administrator.'
                                maxLength: 256
                                pattern: ^/([-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$
                                type: string
                                x-kubernetes-validations:
                                - message: 'a path begins with a slash, and has no
                                    wildcard or query: for /admin and all below it,
                                    write prefix: /admin'
                                  rule: self.startsWith('/') && !self.contains('*')
                                    && !self.contains('?')
                            type: object
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                    per:
                      description: per is the period.
                      enum:
                      - Second
                      - Minute
                      - Hour
                      - Day
                      type: string
                    requests:
                      description: requests is the number of requests that are allowed
                        in each period. They may all arrive in one burst.
                      format: int32
                      maximum: 10000000
                      minimum: 1
                      type: integer
                    scope:
                      description: |-
                        scope says which Envoys share a counter. With Proxy, each Envoy counts on its own. With Global, the Envoys of all
                        clusters share one counter for policies with the same namespace and name. Global needs a rate limit service.
                        While that service is missing or does not answer, each Envoy counts on its own. The default is Proxy.
                      enum:
                      - Proxy
                      - Global
                      type: string
                  required:
                  - per
                  - requests
                  type: object
                maxItems: 8
                type: array
                x-kubernetes-list-type: atomic
              rules:
                description: |-
                  rules allow or deny requests after authentication. The first rule that matches decides. A request that matches no
                  rule gets 403.
                items:
                  description: AccessRule allows or denies some requests.
                  properties:
                    action:
                      description: action is Allow or Deny. A denied request gets
                        403.
                      enum:
                      - Allow
                      - Deny
                      type: string
                    match:
                      description: |-
                        match selects the requests to which the rule applies. A rule without match must be the last. The default is all
                        requests.
                      minProperties: 1
                      properties:
                        addresses:
                          description: addresses matches a client with any of these
                            IP addresses, or in any of these CIDR ranges.
                          items:
                            maxLength: 49
                            pattern: ^(((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:]+(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$
                            type: string
                          maxItems: 256
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        claims:
                          description: |-
                            claims matches a request whose token or session meets all of these conditions. Only a token or session that this
                            policy has validated counts.
                          items:
                            description: Claim is a condition on a claim of a token.
                              A request that does not meet it gets 403.
                            properties:
                              anyOf:
                                description: |-
                                  anyOf lists the matching values. The claim must equal one value, or be a list that contains one. The claims scope
                                  and scp are split at spaces.
                                items:
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                                maxItems: 64
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                              name:
                                description: |-
                                  name is the name of the claim. A dot selects a nested claim, as in realm_access.roles. A name with a slash, such
                                  as https://example.com/roles, is not split at dots. In other names, write \. for a literal dot.
                                maxLength: 256
                                minLength: 1
                                type: string
                            required:
                            - anyOf
                            - name
                            type: object
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        headers:
                          description: headers matches a request that meets all of
                            these conditions on headers.
                          items:
                            description: HeaderMatch is a condition on a header of
                              the request.
                            properties:
                              anyOf:
                                description: |-
                                  anyOf matches a header that equals any of these values. Without anyOf and contains, the header only has to be
                                  present.
                                items:
                                  maxLength: 256
                                  pattern: ^[!-~]([ -~]*[!-~])?$
                                  type: string
                                maxItems: 16
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                              contains:
                                description: |-
                                  contains matches a header whose value contains any of these strings. Deny rules and rate limits ignore case.
                                  Allow rules and skipAuthentication do not.
                                items:
                                  maxLength: 256
                                  pattern: ^[!-~]([ -~]*[!-~])?$
                                  type: string
                                maxItems: 16
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                              name:
                                description: name is the name of the header. It cannot
                                  be Host.
                                maxLength: 128
                                pattern: ^[A-Za-z0-9_.-]+$
                                type: string
                            required:
                            - name
                            type: object
                            x-kubernetes-validations:
                            - message: set either anyOf or contains
                              rule: '!has(self.anyOf) || !has(self.contains)'
                          maxItems: 8
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        methods:
                          description: methods matches a request with any of these
                            HTTP methods.
                          items:
                            maxLength: 32
                            pattern: ^[A-Z][A-Z_-]*$
                            type: string
                            x-kubernetes-validations:
                            - message: a method is written in upper case, like DELETE;
                                to match all, leave methods out
                              rule: self == self.upperAscii() && !self.contains('*')
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        paths:
                          description: paths matches a request whose path matches
                            any entry.
                          items:
                            description: PathMatch is either a prefix or a whole path.
                              Characters outside of ASCII, and spaces, are percent-encoded.
                            maxProperties: 1
                            minProperties: 1
                            properties:
                              exact:
                                description: exact matches one path, with any query.
                                maxLength: 256
                                pattern: ^/([-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$
                                type: string
                                x-kubernetes-validations:
                                - message: 'a path begins with a slash, and has no
                                    wildcard or query: for /admin and all below it,
                                    write prefix: /admin'
                                  rule: self.startsWith('/') && !self.contains('*')
                                    && !self.contains('?')
                              prefix:
                                description: 'prefix matches whole segments: /admin
                                  matches /admin and /admin/users, but not /administrator.'
                                maxLength: 256
                                pattern: ^/([-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$
                                type: string
                                x-kubernetes-validations:
                                - message: 'a path begins with a slash, and has no
                                    wildcard or query: for /admin and all below it,
                                    write prefix: /admin'
                                  rule: self.startsWith('/') && !self.contains('*')
                                    && !self.contains('?')
                            type: object
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                  required:
                  - action
                  type: object
                maxItems: 32
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: 'a rule without a match takes all requests, so the rules
                    after it are never reached: put it last'
                  rule: 'size(self) == 0 || self.filter(r, !has(r.match)).size() ==
                    (has(self[size(self) - 1].match) ? 0 : 1)'
              satisfy:
                description: |-
                  satisfy says whether a client must pass All checks of its address and credentials, or Any one. With Any, a client
                  needs an address in addresses.allow, or valid credentials for one authentication method. All other fields still
                  apply. The default is All.
                enum:
                - All
                - Any
                type: string
              skipAuthentication:
                description: |-
                  skipAuthentication selects requests that need no credentials, such as CORS preflights. Their credentials reach
                  the backend unchecked, except for a valid password or API key that is not forwarded. All
                  other fields except claims still apply.
                items:
                  description: |-
                    RequestMatch selects the requests that meet all of its fields. In a Deny rule or a rate limit, it also selects other
                    spellings of a request, such as a path in upper case.
                  minProperties: 1
                  properties:
                    addresses:
                      description: addresses matches a client with any of these IP
                        addresses, or in any of these CIDR ranges.
                      items:
                        maxLength: 49
                        pattern: ^(((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:]+(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$
                        type: string
                      maxItems: 256
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    claims:
                      description: |-
                        claims matches a request whose token or session meets all of these conditions. Only a token or session that this
                        policy has validated counts.
                      items:
                        description: Claim is a condition on a claim of a token. A
                          request that does not meet it gets 403.
                        properties:
                          anyOf:
                            description: |-
                              anyOf lists the matching values. The claim must equal one value, or be a list that contains one. The claims scope
                              and scp are split at spaces.
                            items:
                              maxLength: 256
                              minLength: 1
                              type: string
                            maxItems: 64
                            minItems: 1
                            type: array
                            x-kubernetes-list-type: atomic
                          name:
                            description: |-
                              name is the name of the claim. A dot selects a nested claim, as in realm_access.roles. A name with a slash, such
                              as https://example.com/roles, is not split at dots. In other names, write \. for a literal dot.
                            maxLength: 256
                            minLength: 1
                            type: string
                        required:
                        - anyOf
                        - name
                        type: object
                      maxItems: 16
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    headers:
                      description: headers matches a request that meets all of these
                        conditions on headers.
                      items:
                        description: HeaderMatch is a condition on a header of the
                          request.
                        properties:
                          anyOf:
                            description: |-
                              anyOf matches a header that equals any of these values. Without anyOf and contains, the header only has to be
                              present.
                            items:
                              maxLength: 256
                              pattern: ^[!-~]([ -~]*[!-~])?$
                              type: string
                            maxItems: 16
                            minItems: 1
                            type: array
                            x-kubernetes-list-type: atomic
                          contains:
                            description: |-
                              contains matches a header whose value contains any of these strings. Deny rules and rate limits ignore case.
                              Allow rules and skipAuthentication do not.
                            items:
                              maxLength: 256
                              pattern: ^[!-~]([ -~]*[!-~])?$
                              type: string
                            maxItems: 16
                            minItems: 1
                            type: array
                            x-kubernetes-list-type: atomic
                          name:
                            description: name is the name of the header. It cannot
                              be Host.
                            maxLength: 128
                            pattern: ^[A-Za-z0-9_.-]+$
                            type: string
                        required:
                        - name
                        type: object
                        x-kubernetes-validations:
                        - message: set either anyOf or contains
                          rule: '!has(self.anyOf) || !has(self.contains)'
                      maxItems: 8
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    methods:
                      description: methods matches a request with any of these HTTP
                        methods.
                      items:
                        maxLength: 32
                        pattern: ^[A-Z][A-Z_-]*$
                        type: string
                        x-kubernetes-validations:
                        - message: a method is written in upper case, like DELETE;
                            to match all, leave methods out
                          rule: self == self.upperAscii() && !self.contains('*')
                      maxItems: 16
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    paths:
                      description: paths matches a request whose path matches any
                        entry.
                      items:
                        description: PathMatch is either a prefix or a whole path.
                          Characters outside of ASCII, and spaces, are percent-encoded.
                        maxProperties: 1
                        minProperties: 1
                        properties:
                          exact:
                            description: exact matches one path, with any query.
                            maxLength: 256
                            pattern: ^/([-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$
                            type: string
                            x-kubernetes-validations:
                            - message: 'a path begins with a slash, and has no wildcard
                                or query: for /admin and all below it, write prefix:
                                /admin'
                              rule: self.startsWith('/') && !self.contains('*') &&
                                !self.contains('?')
                          prefix:
                            description: 'prefix matches whole segments: /admin matches
                              /admin and /admin/users, but not /administrator.'
                            maxLength: 256
                            pattern: ^/([-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$
                            type: string
                            x-kubernetes-validations:
                            - message: 'a path begins with a slash, and has no wildcard
                                or query: for /admin and all below it, write prefix:
                                /admin'
                              rule: self.startsWith('/') && !self.contains('*') &&
                                !self.contains('?')
                        type: object
                      maxItems: 16
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                  type: object
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: a request without authentication has no claims
                  rule: self.all(m, !has(m.claims))
              targetRefs:
                description: |-
                  targetRefs are Gateways, ListenerSets and routes in the policy's namespace. With sectionName, the policy applies
                  to one listener or named rule, where it replaces the policy of the whole object. A route rule can instead name
                  the policy in an ExtensionRef filter. That rule answers 500 while the policy is missing.
                items:
                  description: |-
                    LocalPolicyTargetReferenceWithSectionName identifies an API object to apply a
                    direct policy to. This should be used as part of Policy resources that can
                    target single resources. For more information on how this policy attachment
                    mode works, and a sample Policy resource, refer to the policy attachment
                    documentation for Gateway API.

                    Note: This should only be used for direct policy attachment when references
                    to SectionName are actually needed. In all other cases,
                    LocalPolicyTargetReference should be used.
                  properties:
                    group:
                      description: Group is the group of the target resource.
                      maxLength: 253
                      pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                    kind:
                      description: Kind is kind of the target resource.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                      type: string
                    name:
                      description: Name is the name of the target resource.
                      maxLength: 253
                      minLength: 1
                      type: string
                    sectionName:
                      description: |-
                        SectionName is the name of a section within the target resource. When
                        unspecified, this targetRef targets the entire resource. In the following
                        resources, SectionName is interpreted as the following:

                        * Gateway: Listener name
                        * ListenerSet: Listener name
                        * HTTPRoute: HTTPRouteRule name
                        * Service: Port name

                        If a SectionName is specified, but does not exist on the targeted object,
                        the Policy must fail to attach, and the policy implementation should record
                        a `ResolvedRefs` or similar Condition in the Policy's status.
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                  required:
                  - group
                  - kind
                  - name
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: a target is a Gateway, a ListenerSet or a route, of the
                    group gateway.networking.k8s.io
                  rule: self.all(t, t.group == 'gateway.networking.k8s.io' && t.kind
                    in ['Gateway', 'ListenerSet', 'HTTPRoute', 'GRPCRoute', 'TLSRoute',
                    'TCPRoute', 'UDPRoute'])
            type: object
            x-kubernetes-validations:
            - message: claims need authentication.jwt or authentication.oidc
              rule: '!has(self.claims) || has(self.authentication) && (has(self.authentication.jwt)
                || has(self.authentication.oidc))'
            - message: a rate limit by Claim needs authentication.jwt or authentication.oidc
              rule: '!has(self.rateLimits) || self.rateLimits.all(l, !has(l.by) ||
                l.by.type != ''Claim'') || has(self.authentication) && (has(self.authentication.jwt)
                || has(self.authentication.oidc))'
            - message: 'set addresses, authentication, rules, rateLimits or firewall;
                or, to admit everybody, only public: true'
              rule: (has(self.public) && self.public) != (has(self.addresses) || has(self.authentication)
                || has(self.rules) || has(self.firewall) || has(self.rateLimits) &&
                size(self.rateLimits) > 0)
            - message: a match with claims needs authentication.jwt or authentication.oidc
              rule: (!has(self.rules) || self.rules.all(r, !has(r.match) || !has(r.match.claims)))
                && (!has(self.rateLimits) || self.rateLimits.all(l, !has(l.match)
                || !has(l.match.claims))) || has(self.authentication) && (has(self.authentication.jwt)
                || has(self.authentication.oidc))
            - message: 'satisfy: Any and skipAuthentication need authentication'
              rule: has(self.authentication) || !has(self.skipAuthentication) && (!has(self.satisfy)
                || self.satisfy != 'Any')
            - message: 'several authentication methods need satisfy: Any'
              rule: '!has(self.authentication) || has(self.satisfy) && self.satisfy
                == ''Any'' || [has(self.authentication.jwt), has(self.authentication.oidc),
                has(self.authentication.basic), has(self.authentication.apiKey), has(self.authentication.forward)].filter(x,
                x).size() <= 1'
            - message: public, oidc and forward have no mode Report
              rule: '!has(self.mode) || self.mode != ''Report'' || !(has(self.public)
                && self.public) && (!has(self.authentication) || !has(self.authentication.oidc)
                && !has(self.authentication.forward))'
            - message: 'a global policy has only addresses, rules, rateLimits and
                firewall: remove targetRefs, authentication and public'
              rule: '!has(self.global) || !has(self.targetRefs) && !has(self.authentication)
                && !(has(self.public) && self.public)'
            - message: 'the rules of a global policy must say what happens to all
                other requests: end them with {action: Allow} or {action: Deny}'
              rule: '!has(self.global) || !has(self.rules) || self.rules.exists(r,
                !has(r.match))'
          status:
            description: |-
              PolicyStatus defines the common attributes that all Policies should include within
              their status.
            properties:
              ancestors:
                description: |-
                  Ancestors is a list of ancestor resources (usually Gateways) that are
                  associated with the policy, and the status of the policy with respect to
                  each ancestor. When this policy attaches to a parent, the controller that
                  manages the parent and the ancestors MUST add an entry to this list when
                  the controller first sees the policy and SHOULD update the entry as
                  appropriate when the relevant ancestor is modified.

                  Note that choosing the relevant ancestor is left to the Policy designers;
                  an important part of Policy design is designing the right object level at
                  which to namespace this status.

                  Note also that implementations MUST ONLY populate ancestor status for
                  the Ancestor resources they are responsible for. Implementations MUST
                  use the ControllerName field to uniquely identify the entries in this list
                  that they are responsible for.

                  Note that to achieve this, the list of PolicyAncestorStatus structs
                  MUST be treated as a map with a composite key, made up of the AncestorRef
                  and ControllerName fields combined.

                  A maximum of 16 ancestors will be represented in this list. An empty list
                  means the Policy is not relevant for any ancestors.

                  If this slice is full, implementations MUST NOT add further entries.
                  Instead they MUST consider the policy unimplementable and signal that
                  on any related resources such as the ancestor that would be referenced
                  here. For example, if this list was full on BackendTLSPolicy, no
                  additional Gateways would be able to reference the Service targeted by
                  the BackendTLSPolicy.
                items:
                  description: |-
                    PolicyAncestorStatus describes the status of a route with respect to an
                    associated Ancestor.

                    Ancestors refer to objects that are either the Target of a policy or above it
                    in terms of object hierarchy. For example, if a policy targets a Service, the
                    Policy's Ancestors are, in order, the Service, the HTTPRoute, the Gateway, and
                    the GatewayClass. Almost always, in this hierarchy, the Gateway will be the most
                    useful object to place Policy status on, so we recommend that implementations
                    SHOULD use Gateway as the PolicyAncestorStatus object unless the designers
                    have a _very_ good reason otherwise.

                    In the context of policy attachment, the Ancestor is used to distinguish which
                    resource results in a distinct application of this policy. For example, if a policy
                    targets a Service, it may have a distinct result per attached Gateway.

                    Policies targeting the same resource may have different effects depending on the
                    ancestors of those resources. For example, different Gateways targeting the same
                    Service may have different capabilities, especially if they have different underlying
                    implementations.

                    For example, in BackendTLSPolicy, the Policy attaches to a Service that is
                    used as a backend in a HTTPRoute that is itself attached to a Gateway.
                    In this case, the relevant object for status is the Gateway, and that is the
                    ancestor object referred to in this status.

                    Note that a parent is also an ancestor, so for objects where the parent is the
                    relevant object for status, this struct SHOULD still be used.

                    This struct is intended to be used in a slice that's effectively a map,
                    with a composite key made up of the AncestorRef and the ControllerName.
                  properties:
                    ancestorRef:
                      description: |-
                        AncestorRef corresponds with a ParentRef in the spec that this
                        PolicyAncestorStatus struct describes the status of.
                      properties:
                        group:
                          default: gateway.networking.k8s.io
                          description: |-
                            Group is the group of the referent.
                            When unspecified, "gateway.networking.k8s.io" is inferred.
                            To set the core API group (such as for a "Service" kind referent),
                            Group must be explicitly set to "" (empty string).

                            Support: Core
                          maxLength: 253
                          pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                        kind:
                          default: Gateway
                          description: |-
                            Kind is kind of the referent.

                            There are two kinds of parent resources with "Core" support:

                            * Gateway (Gateway conformance profile)
                            * Service (Mesh conformance profile, ClusterIP Services only)

                            Support for other resources is Implementation-Specific.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                          type: string
                        name:
                          description: |-
                            Name is the name of the referent.

                            Support: Core
                          maxLength: 253
                          minLength: 1
                          type: string
                        namespace:
                          description: |-
                            Namespace is the namespace of the referent. When unspecified, this refers
                            to the local namespace of the Route.

                            Note that there are specific rules for ParentRefs which cross namespace
                            boundaries. Cross-namespace references are only valid if they are explicitly
                            allowed by something in the namespace they are referring to. For example:
                            Gateway has the AllowedRoutes field, and ReferenceGrant provides a
                            generic way to enable any other kind of cross-namespace reference.

                            <gateway:experimental:description>
                            ParentRefs from a Route to a Service in the same namespace are "producer"
                            routes, which apply default routing rules to inbound connections from
                            any namespace to the Service.

                            ParentRefs from a Route to a Service in a different namespace are
                            "consumer" routes, and these routing rules are only applied to outbound
                            connections originating from the same namespace as the Route, for which
                            the intended destination of the connections are a Service targeted as a
                            ParentRef of the Route.
                            </gateway:experimental:description>

                            Support: Core
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        port:
                          description: |-
                            Port is the network port this Route targets. It can be interpreted
                            differently based on the type of parent resource.

                            When the parent resource is a Gateway, this targets all listeners
                            listening on the specified port that also support this kind of Route(and
                            select this Route). It's not recommended to set `Port` unless the
                            networking behaviors specified in a Route must apply to a specific port
                            as opposed to a listener(s) whose port(s) may be changed. When both Port
                            and SectionName are specified, the name and port of the selected listener
                            must match both specified values.

                            <gateway:experimental:description>
                            When the parent resource is a Service, this targets a specific port in the
                            Service spec. When both Port (experimental) and SectionName are specified,
                            the name and port of the selected port must match both specified values.
                            </gateway:experimental:description>

                            Implementations MAY choose to support other parent resources.
                            Implementations supporting other types of parent resources MUST clearly
                            document how/if Port is interpreted.

                            For the purpose of status, an attachment is considered successful as
                            long as the parent resource accepts it partially. For example, Gateway
                            listeners can restrict which Routes can attach to them by Route kind,
                            namespace, or hostname. If 1 of 2 Gateway listeners accept attachment
                            from the referencing Route, the Route MUST be considered successfully
                            attached. If no Gateway listeners accept attachment from this Route,
                            the Route MUST be considered detached from the Gateway.

                            Support: Extended
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        sectionName:
                          description: |-
                            SectionName is the name of a section within the target resource. In the
                            following resources, SectionName is interpreted as the following:

                            * Gateway: Listener name. When both Port (experimental) and SectionName
                            are specified, the name and port of the selected listener must match
                            both specified values.
                            * Service: Port name. When both Port (experimental) and SectionName
                            are specified, the name and port of the selected listener must match
                            both specified values.

                            Implementations MAY choose to support attaching Routes to other resources.
                            If that is the case, they MUST clearly document how SectionName is
                            interpreted.

                            When unspecified (empty string), this will reference the entire resource.
                            For the purpose of status, an attachment is considered successful if at
                            least one section in the parent resource accepts it. For example, Gateway
                            listeners can restrict which Routes can attach to them by Route kind,
                            namespace, or hostname. If 1 of 2 Gateway listeners accept attachment from
                            the referencing Route, the Route MUST be considered successfully
                            attached. If no Gateway listeners accept attachment from this Route, the
                            Route MUST be considered detached from the Gateway.

                            Support: Core
                          maxLength: 253
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                      required:
                      - name
                      type: object
                    conditions:
                      description: |-
                        Conditions describes the status of the Policy with respect to the given Ancestor.

                        <gateway:util:excludeFromCRD>

                        Notes for implementors:

                        Conditions are a listType `map`, which means that they function like a
                        map with a key of the `type` field _in the k8s apiserver_.

                        This means that implementations must obey some rules when updating this
                        section.

                        * Implementations MUST perform a read-modify-write cycle on this field
                          before modifying it. That is, when modifying this field, implementations
                          must be confident they have fetched the most recent version of this field,
                          and ensure that changes they make are on that recent version.
                        * Implementations MUST NOT remove or reorder Conditions that they are not
                          directly responsible for. For example, if an implementation sees a Condition
                          with type `special.io/SomeField`, it MUST NOT remove, change or update that
                          Condition.
                        * Implementations MUST always _merge_ changes into Conditions of the same Type,
                          rather than creating more than one Condition of the same Type.
                        * Implementations MUST always update the `observedGeneration` field of the
                          Condition to the `metadata.generation` of the Gateway at the time of update creation.
                        * If the `observedGeneration` of a Condition is _greater than_ the value the
                          implementation knows about, then it MUST NOT perform the update on that Condition,
                          but must wait for a future reconciliation and status update. (The assumption is that
                          the implementation's copy of the object is stale and an update will be re-triggered
                          if relevant.)

                        </gateway:util:excludeFromCRD>
                      items:
                        description: Condition contains details for one aspect of
                          the current state of this API Resource.
                        properties:
                          lastTransitionTime:
                            description: |-
                              lastTransitionTime is the last time the condition transitioned from one status to another.
                              This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                            format: date-time
                            type: string
                          message:
                            description: |-
                              message is a human readable message indicating details about the transition.
                              This may be an empty string.
                            maxLength: 32768
                            type: string
                          observedGeneration:
                            description: |-
                              observedGeneration represents the .metadata.generation that the condition was set based upon.
                              For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                              with respect to the current state of the instance.
                            format: int64
                            minimum: 0
                            type: integer
                          reason:
                            description: |-
                              reason contains a programmatic identifier indicating the reason for the condition's last transition.
                              Producers of specific condition types may define expected values and meanings for this field,
                              and whether the values are considered a guaranteed API.
                              The value should be a CamelCase string.
                              This field may not be empty.
                            maxLength: 1024
                            minLength: 1
                            pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                            type: string
                          status:
                            description: status of the condition, one of True, False,
                              Unknown.
                            enum:
                            - "True"
                            - "False"
                            - Unknown
                            type: string
                          type:
                            description: type of condition in CamelCase or in foo.example.com/CamelCase.
                            maxLength: 316
                            pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                            type: string
                        required:
                        - lastTransitionTime
                        - message
                        - reason
                        - status
                        - type
                        type: object
                      maxItems: 8
                      minItems: 1
                      type: array
                      x-kubernetes-list-map-keys:
                      - type
                      x-kubernetes-list-type: map
                    controllerName:
                      description: |-
                        ControllerName is a domain/path string that indicates the name of the
                        controller that wrote this status. This corresponds with the
                        controllerName field on GatewayClass.

                        Example: "example.net/gateway-controller".

                        The format of this field is DOMAIN "/" PATH, where DOMAIN and PATH are
                        valid Kubernetes names
                        (https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names).

                        Controllers MUST populate this field when writing status. Controllers should ensure that
                        entries to status populated with their ControllerName are cleaned up when they are no
                        longer necessary.
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*\/[A-Za-z0-9\/\-._~%!$&'()*+,;=:]+$
                      type: string
                  required:
                  - ancestorRef
                  - conditions
                  - controllerName
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
            required:
            - ancestors
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
