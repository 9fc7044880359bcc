package envoy

// RateLimitCluster is the name of the cluster of the service that counts requests for global rate limits.
const RateLimitCluster = "fleetgate_ratelimit"
