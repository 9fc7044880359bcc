package resource

// The asker is the part of an Envoy's bootstrap that asks the servers of forward authentication: an internal listener,
// and a cluster that leads to it. Envoy's ext_authz admits a request only for status 200, while such servers answer any
// from 200 to 299, and it cannot escape a URL for a redirect. A script can do both, but in a route it would be compiled
// for each worker at each RDS update, and would admit the request if it failed.
//
// Proxies keep their bootstrap while replicas are upgraded, so what this file names must keep its meaning.
const (
	// Asker is the name of the listener, of the cluster and of their statistics.
	Asker = "fleetgate_asker"

	// The headers of a request to the asker. The server gets none of them.
	AskerCluster = "x-envoy-fleetgate-cluster" // the cluster of the server
	AskerHost    = "x-envoy-fleetgate-host"    // the Host for the server; "-" = the client's
	AskerSignIn  = "x-envoy-fleetgate-sign-in" // precedes the escaped X-Original-URL in a redirect; "-" = none
)

// OwnListeners is the number of listeners in a bootstrap: the limiter and the asker.
const OwnListeners = 2
