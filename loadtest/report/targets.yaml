# SPDX-License-Identifier: Apache-2.0
#
# What Fleetgate should achieve. A target compares figures of one run, so it means the same on every machine:
#
#   against, better   the median at the size `at` is so many times better than that of a peer
#   against, most     it is at most so many times that of a peer
#   from, most        it is at most so many times the median at a smaller size
#   floor, most       it is at most so many times the median of another metric: Envoy's own work for the same change
#   most              no value is larger, in the unit of the metric; only where the machine's speed has no effect

- {name: "One more tenant: until it answers", metric: tenant-ready, at: {tenants: 200},
   against: envoy-gateway, better: 8}
- {name: "One more tenant: until it answers", metric: tenant-ready, at: {tenants: 200},
   floor: proxy-cpu-per-tenant, most: 1.25}
- {name: "One more tenant: until it answers", metric: tenant-ready, at: {tenants: 2000},
   floor: proxy-cpu-per-tenant, most: 1.25}
- {name: "One more tenant: until it answers", metric: tenant-ready, at: {tenants: 200},
   against: contour, better: 1}
- {name: "One more tenant: until it answers", metric: tenant-ready, at: {tenants: 2000},
   against: contour, better: 1}
- {name: "One more tenant: until it answers", metric: tenant-ready, at: {tenants: 200},
   against: "796809f4", most: 1}
- {name: "One more tenant: until it answers", metric: tenant-ready, at: {tenants: 2000},
   against: "796809f4", most: 1}

- {name: "One more tenant: CPU of one Envoy", metric: proxy-cpu-per-tenant, at: {tenants: 200},
   against: envoy-gateway, better: 8}

- {name: "One more tenant: CPU of all replicas", metric: cpu-per-tenant, at: {tenants: 200},
   against: envoy-gateway, better: 10}
- {name: "One more tenant: CPU of all replicas", metric: cpu-per-tenant, at: {tenants: 2000},
   against: envoy-gateway, better: 10}
- {name: "One more tenant: CPU of all replicas", metric: cpu-per-tenant, at: {tenants: 2000},
   from: {tenants: 200}, most: 3}

- {name: "Renewed certificate: until it is live", metric: renewal-visible, at: {tenants: 200},
   against: envoy-gateway, better: 10}
- {name: "Renewed certificate: until it is live", metric: renewal-visible, at: {tenants: 2000},
   against: envoy-gateway, better: 10}
- {name: "Renewed certificate: until it is live", metric: renewal-visible, at: {tenants: 200},
   against: contour, better: 1}
- {name: "Renewed certificate: until it is live", metric: renewal-visible, at: {tenants: 2000},
   against: contour, better: 1}
- {name: "Renewed certificate: until it is live", metric: renewal-visible, at: {tenants: 2000},
   from: {tenants: 200}, most: 1.5}
- {name: "Renewed certificate: CPU of all replicas", metric: cpu-per-renewal, at: {tenants: 2000},
   from: {tenants: 200}, most: 1.5}
- {name: "Renewed certificate: CPU of one Envoy", metric: proxy-cpu-per-renewal, at: {tenants: 2000},
   from: {tenants: 200}, most: 1.5}

- {name: "Changed route: until it is live", metric: change-visible, at: {tenants: 200},
   against: envoy-gateway, better: 10}
- {name: "Changed route: until it is live", metric: change-visible, at: {tenants: 2000},
   against: envoy-gateway, better: 10}
- {name: "Changed route: until it is live", metric: change-visible, at: {tenants: 200},
   against: contour, better: 1}
- {name: "Changed route: until it is live", metric: change-visible, at: {tenants: 2000},
   against: contour, better: 1}
- {name: "Changed route: until it is live", metric: change-visible, at: {tenants: 2000},
   from: {tenants: 200}, most: 1.5}
- {name: "Changed route: CPU of all replicas", metric: cpu-per-change, at: {tenants: 2000},
   from: {tenants: 200}, most: 1.5}
- {name: "Changed route: CPU of one Envoy", metric: proxy-cpu-per-change, at: {tenants: 2000},
   from: {tenants: 200}, most: 1.5}

- {name: "Changed endpoint: until it is live", metric: endpoint-visible, at: {tenants: 200},
   against: envoy-gateway, better: 10}
- {name: "Changed endpoint: until it is live", metric: endpoint-visible, at: {tenants: 2000},
   against: envoy-gateway, better: 10}
- {name: "Changed endpoint: until it is live", metric: endpoint-visible, at: {tenants: 200},
   against: contour, better: 1}
- {name: "Changed endpoint: until it is live", metric: endpoint-visible, at: {tenants: 2000},
   against: contour, better: 1}
- {name: "Changed endpoint: until it is live", metric: endpoint-visible, at: {tenants: 2000},
   from: {tenants: 200}, most: 1.5}
- {name: "Changed endpoint: CPU of all replicas", metric: cpu-per-endpoint, at: {tenants: 2000},
   from: {tenants: 200}, most: 1.5}
- {name: "Changed endpoint: CPU of one Envoy", metric: proxy-cpu-per-endpoint, at: {tenants: 2000},
   from: {tenants: 200}, most: 1.5}

- {name: "Memory of one Envoy", metric: proxy-memory, at: {tenants: 2000},
   against: envoy-gateway, better: 1}
- {name: "Peak memory of one Envoy", metric: proxy-peak-memory, at: {tenants: 10000},
   most: 1610612736} # 1.5 GiB
- {name: "Peak memory of one replica", metric: replica-peak-memory, at: {tenants: 10000},
   most: 1073741824} # 1 GiB
- {name: "Wrong responses, also while replicas are killed", metric: wrong-answers, at: {tenants: 10000},
   most: 0}

- {name: "Changed route on plain HTTP: until it is live", metric: change-visible, at: {routes: 1000},
   study: route-change, against: envoy-gateway, better: 10}

- {name: "Changed policy: until it is enforced", metric: policy-enforced, at: {tenants: 200},
   against: envoy-gateway, better: 10}
- {name: "Changed policy: until it is enforced", metric: policy-enforced, at: {tenants: 2000},
   against: envoy-gateway, better: 10}
- {name: "Changed policy: until it is enforced", metric: policy-enforced, at: {tenants: 200},
   against: contour, better: 1}
- {name: "Changed policy: until it is enforced", metric: policy-enforced, at: {tenants: 2000},
   against: contour, better: 1}
- {name: "Changed policy: until it is enforced", metric: policy-enforced, at: {routes: 1000},
   against: envoy-gateway, better: 10}
- {name: "Changed policy: CPU of all replicas", metric: cpu-per-policy, at: {routes: 1000},
   against: envoy-gateway, better: 10}

# For the first five, the aim is 1.
- {name: "Request with no policy: CPU of the proxy", metric: request-cpu-plain,
   against: envoy-gateway, most: 1.12}
- {name: "Request with a browser's query: CPU of the proxy", metric: request-cpu-browser,
   against: envoy-gateway, most: 1.12}
- {name: "Request with a POST: CPU of the proxy", metric: request-cpu-post,
   against: envoy-gateway, most: 1.12}
- {name: "Request with a backend's 404: CPU of the proxy", metric: request-cpu-missing,
   against: envoy-gateway, most: 1.12}
- {name: "Request with TLS and HTTP/2: CPU of the proxy", metric: request-cpu-http2,
   against: envoy-gateway, most: 1.12}
- {name: "Request with an address list: CPU of the proxy", metric: request-cpu-addresses,
   against: envoy-gateway, most: 1.16}
- {name: "Request with an address list, behind trustedCIDRs: CPU of the proxy", metric: request-cpu-trusted-addresses,
   against: envoy-gateway, most: 1.16}
- {name: "Request with a JWT: CPU of the proxy", metric: request-cpu-jwt,
   against: envoy-gateway, most: 0.9}
# Lua cannot reach the 1.25 that Envoy's own filters could.
- {name: "Request with a limit by address: CPU of the proxy", metric: request-cpu-limit,
   against: envoy-gateway, most: 1.4}
- {name: "Request with a password: CPU of the proxy", metric: request-cpu-password,
   against: envoy-gateway, most: 1.4}
- {name: "Request with bcrypt (the peer has SHA-1): CPU of the proxy", metric: request-cpu-bcrypt,
   against: envoy-gateway, most: 1.4}
- {name: "Request with an API key: CPU of the proxy", metric: request-cpu-api-key,
   against: envoy-gateway, most: 1.4}
- {name: "Request with a limit by address, measured alone: CPU of the proxy",
   metric: request-cpu-limit-alone, against: envoy-gateway, most: 1.4}
- {name: "Request with a password, measured alone: CPU of the proxy",
   metric: request-cpu-password-alone, against: envoy-gateway, most: 1.4}
- {name: "Request with bcrypt (the peer has SHA-1), measured alone: CPU of the proxy",
   metric: request-cpu-bcrypt-alone, against: envoy-gateway, most: 1.4}
- {name: "Request with an API key, measured alone: CPU of the proxy",
   metric: request-cpu-api-key-alone, against: envoy-gateway, most: 1.4}

- {name: "Fan-out: CPU for a change", metric: cpu-per-change, at: {proxies: 1000},
   against: linear-cache, better: 1}
- {name: "Fan-out: CPU for a change", metric: cpu-per-change, at: {proxies: 1000},
   against: snapshot-cache, better: 1}

- {name: "Loss of the leader: until the next change is live", metric: leader-recovery, at: {routes: 100000},
   from: {routes: 1000}, most: 2}
