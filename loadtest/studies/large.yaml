# Ten routes and one Service in each namespace. A replica needs up to 2.5 GiB. Directories stand in for the clusters, so that
# no API server limits the size.
about: What do 100,000 routes in 10,000 namespaces of four clusters cost, and does losing each replica matter?
steps:
- scaling: {routes: 1000, namespaces: 100, clusters: 4, replicas: 3, proxies: [10], scopedRoutes: true, leaderKills: 3}
- scaling: {routes: 100000, namespaces: 10000, clusters: 4, replicas: 3, proxies: [10], scopedRoutes: true, kills: 3,
    leaderKills: 3}
quick:
- scaling: {routes: 1000, namespaces: 100, clusters: 4, replicas: 3, proxies: [10], scopedRoutes: true, kills: 1}
