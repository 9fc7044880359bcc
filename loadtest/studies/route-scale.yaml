# 50 namespaces with 100 routes each, every route with its own Service, and 1.5 changes a second. At the end new routes
# are measured among them.
about: What do 5,000 routes cost while some of them change, and how fast is a new one?
steps:
- routes: {count: 5000, namespaces: 50}
- churn: {rate: 1.5, for: 5m}
- new-routes: {count: 100}
quick:
- routes: {count: 500, namespaces: 5}
- churn: {rate: 1.5, for: 10s}
- new-routes: {count: 50}
